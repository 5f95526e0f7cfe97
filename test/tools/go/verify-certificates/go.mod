module etcdlike.io/test/tools/verify-certificates

go 1.26.0
