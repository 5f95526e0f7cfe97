module etcdlike.io/test/suites

go 1.26

require go.etcd.io/etcd/tests/v3 v3.7.5

replace go.etcd.io/etcd/tests/v3 => ./tests
