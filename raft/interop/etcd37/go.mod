module example.com/raftexample/raft/interop/etcd37

go 1.27.0

require (
	example.com/raftexample v0.0.0
	go.etcd.io/raft/v3 v3.7.0
	google.golang.org/protobuf v1.36.12
)

replace example.com/raftexample => ../../../
