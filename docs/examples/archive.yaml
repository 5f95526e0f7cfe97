# A cluster that archives every write to a bucket, for point-in-time recovery.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: example
spec:
  replicas: 3
  backup:
    continuous:
      destination:
        s3:
          bucket: backups
          # For AWS S3, replace endpoint and forcePathStyle with region.
          endpoint: https://minio.example:9000
          forcePathStyle: true
          # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
          credentialsSecretRef:
            name: backup-keys
      # How far back you can restore.
      window: 7d
      compression: Zstd
      # A Job tests a restore every day at 05:00.
      rehearsal:
        schedule: "0 5 * * *"
