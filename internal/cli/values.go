// Mistakes that package flag would accept, or repeat in its error.

package cli

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"example.com/raftexample/internal/member"
)

// listFlags are the flags that people repeat in order to add an item, with the remedy. If any other flag is repeated,
// the last one counts, so that a script's settings can be overridden.
var listFlags = map[string]string{
	"cluster":       "list all members in one flag, separated by commas",
	"allowed-hosts": "list all names in one flag, separated by commas",
	"peer-ca":       "put all authorities into one file",
}

// parseChecked is like f.Parse, but it also rejects secrets, missing values and repeated lists.
func parseChecked(f *flag.FlagSet, args []string) error {
	for i, arg := range args {
		if err := member.CheckNoSecret(arg); err != nil && !isExistingPath(arg) {
			return fmt.Errorf("argument %d is not accepted, because %w", i+1, err)
		}
	}
	f.VisitAll(func(each *flag.Flag) {
		if kind, _ := flag.UnquoteUsage(each); kind != "" { // a boolean flag does not take the next argument
			each.Value = &checkedValue{Value: each.Value, name: each.Name, flags: f}
		}
	})
	return f.Parse(args)
}

// isExistingPath reports whether an argument, or the value in --flag=value, names a file or a directory. Such a text
// is not a secret, even if it looks like one.
func isExistingPath(arg string) bool {
	if strings.HasPrefix(arg, "-") {
		_, arg, _ = strings.Cut(arg, "=")
	}
	_, err := os.Stat(arg)
	return err == nil
}

// checkedValue is the value of a flag that is not boolean.
type checkedValue struct {
	flag.Value
	name  string
	flags *flag.FlagSet
	isSet bool
}

// Set rejects what an unset shell variable leaves: an empty value, or, without quotes, the next flag.
// For example, --data-dir $UNSET --join would otherwise start a new cluster in the directory "--join".
func (v *checkedValue) Set(text string) error {
	name, _, _ := strings.Cut(text, "=")
	name, hasDash := strings.CutPrefix(name, "-")
	switch {
	case text == "":
		return errors.New("the value is empty, perhaps because a variable is not set: add a value, or omit the flag")
	case hasDash && (strings.HasPrefix(name, "-") || v.flags.Lookup(name) != nil || name == "h" || name == "help"):
		return errors.New("the value looks like a flag, perhaps because a variable is not set: add the missing value, or write ./ before such a path")
	case v.isSet && listFlags[v.name] != "":
		return errors.New("the flag is repeated: " + listFlags[v.name])
	}
	v.isSet = true
	return v.Value.Set(text)
}

// String implements flag.Value. Package flag also calls it on a zero checkedValue.
func (v *checkedValue) String() string {
	if v.Value == nil {
		return ""
	}
	return v.Value.String()
}
