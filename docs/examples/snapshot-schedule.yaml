# Uploads a verified snapshot of the cluster "example" to a bucket every night.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeSnapshotSchedule
metadata:
  name: nightly
spec:
  clusterRef:
    name: example
  # A cron expression: every day at 03:30.
  schedule: "30 3 * * *"
  timeZone: Europe/Berlin
  template:
    destination:
      s3:
        bucket: backups
        # For AWS S3, replace endpoint and forcePathStyle with region.
        endpoint: https://minio.example:9000
        forcePathStyle: true
        # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
        credentialsSecretRef:
          name: backup-keys
  retention:
    # Older snapshots are deleted, together with their files.
    keepLast: 14
