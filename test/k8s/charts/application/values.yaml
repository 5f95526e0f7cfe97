etcd:
  service:
    port: 2379
