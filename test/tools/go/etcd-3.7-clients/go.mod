module etcdlike.io/test/tools/etcd-3.7-clients

go 1.26

require (
	go.etcd.io/etcd/etcdctl/v3 v3.7.1
	go.etcd.io/etcd/etcdutl/v3 v3.7.1
)
