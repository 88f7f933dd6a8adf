package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// After the manual's commands, git add -A adds neither values nor keys.
func TestGitIgnoresWhatTheManualCreates(t *testing.T) {
	testenv.NeedPrograms(t, "git")
	t.Parallel()
	paths := []string{"backup-2030-01-31/file", "ca.srl", "minimal-1/file", "counter-1/file"} // no command names these
	manual := strings.ReplaceAll(documentation(t), "$N", "1")
	for _, dir := range regexp.MustCompile(`(?:mkdir(?: -p)?|--data-dir|-export) ([a-z][\w/-]*)`).FindAllStringSubmatch(manual, -1) {
		paths = append(paths, dir[1]+"/file")
	}
	for _, file := range regexp.MustCompile(` -(?:key)?out (\w+\.\w+)`).FindAllStringSubmatch(manual, -1) {
		paths = append(paths, file[1])
	}
	if !slices.Contains(paths, "backup/file") || !slices.Contains(paths, "ca.key") {
		t.Fatalf("the manual creates only %v", paths)
	}

	clone := t.TempDir()
	writeFile(t, filepath.Join(clone, ".gitignore"), readFile(t, "../../.gitignore"))
	git := func(args ...string) string {
		t.Helper()
		cmd := exec.Command("git", append([]string{"--git-dir=.git", "--work-tree=.", "-c", "core.excludesFile="}, args...)...)
		cmd.Dir = clone
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	git("init")
	ignored := strings.Fields(git(append([]string{"check-ignore"}, paths...)...))
	for _, path := range paths {
		if !slices.Contains(ignored, path) {
			t.Errorf("git does not ignore %s", path)
		}
	}
}
