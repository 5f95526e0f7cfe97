module etcdlike.io/test/suites

go 1.27.0

require go.etcd.io/etcd/tests/v3 v3.7.5

replace go.etcd.io/etcd/tests/v3 => ./tests
