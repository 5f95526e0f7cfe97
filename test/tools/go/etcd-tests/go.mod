module etcdlike.io/test/robustness

go 1.27.0

require go.etcd.io/etcd/tests/v3 v3.6.18

replace go.etcd.io/etcd/tests/v3 => ./tests
