# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikesnapshotschedules.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeSnapshotSchedule
    listKind: EtcdLikeSnapshotScheduleList
    plural: etcdlikesnapshotschedules
    singular: etcdlikesnapshotschedule
    shortNames:
      - elss
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: Takes snapshots of an EtcdLikeCluster on a cron schedule, and deletes old ones by a retention policy.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 41 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
              message: metadata.name must be a DNS label of at most 41 characters
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              description: Schedule, template and retention policy of the snapshots. clusterRef is immutable.
              x-kubernetes-validations:
                - rule: self.clusterRef == oldSelf.clusterRef
                  message: clusterRef cannot change
              properties:
                clusterRef:
                  type: object
                  description: The EtcdLikeCluster that this object applies to. It must be in the same namespace. Immutable.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeCluster.
                      maxLength: 43
                      minLength: 1
                  required:
                    - name
                schedule:
                  type: string
                  description: "Schedule in cron format, with five fields: minute, hour, day of month, month and day of week. For example, 0 3 * * * runs every day at 03:00."
                  maxLength: 128
                  minLength: 9
                  pattern: ^(\S+\s+){4}\S+$
                timeZone:
                  type: string
                  description: IANA time zone in which the schedule is evaluated, such as Europe/Berlin. Defaults to Etc/UTC.
                  default: Etc/UTC
                  maxLength: 64
                  minLength: 1
                  pattern: ^[A-Za-z][A-Za-z0-9_+/-]*$
                suspend:
                  type: boolean
                  description: If true, the schedule starts no new snapshots. Running snapshots are not affected. Defaults to false.
                  default: false
                concurrencyPolicy:
                  type: string
                  enum:
                    - Forbid
                    - Replace
                    - Allow
                  description: What happens when a snapshot is due while the previous one is still running. Forbid (the default) skips the new snapshot, Replace deletes the running one and starts the new one, and Allow runs both.
                  default: Forbid
                startingDeadlineSeconds:
                  type: integer
                  format: int32
                  description: Deadline for starting a snapshot after its scheduled time, in seconds. A snapshot that misses it is skipped. If unset, there is no deadline.
                  minimum: 10
                  maximum: 86400
                template:
                  type: object
                  description: Template for the EtcdLikeSnapshots that the schedule creates. A change applies only to later snapshots.
                  properties:
                    destination:
                      type: object
                      description: Where the files are stored. Set exactly one of s3, azure, gcs and pvc.
                      x-kubernetes-validations:
                        - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                          message: exactly one of s3, azure, gcs and pvc must be set
                      properties:
                        s3:
                          type: object
                          description: A bucket in S3-compatible object storage.
                          x-kubernetes-validations:
                            - rule: has(self.credentialsSecretRef) != has(self.serviceAccountName)
                              message: exactly one of credentialsSecretRef and serviceAccountName must be set
                          properties:
                            bucket:
                              type: string
                              description: Name of the bucket.
                              maxLength: 63
                              minLength: 3
                              pattern: ^[a-z0-9][a-z0-9.-]*[a-z0-9]$
                            endpoint:
                              type: string
                              description: URL of an S3-compatible endpoint, such as https://minio.example:9000. If unset, AWS S3 is used.
                              maxLength: 512
                              pattern: ^https?://[^/ ]+$
                            region:
                              type: string
                              description: Region of the bucket. Defaults to us-east-1.
                              default: us-east-1
                              maxLength: 64
                              minLength: 1
                            forcePathStyle:
                              type: boolean
                              description: Whether to use path-style URLs (the bucket in the path instead of the host name), which many S3-compatible servers require. Defaults to false.
                              default: false
                            credentialsSecretRef:
                              type: object
                              description: Secret in the same namespace with the object storage credentials. Set exactly one of credentialsSecretRef and serviceAccountName.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, plus AWS_SESSION_TOKEN for temporary credentials.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            serviceAccountName:
                              type: string
                              description: ServiceAccount in the same namespace that gets access to the storage through workload identity, such as IRSA or Pod Identity on EKS. It is an alternative to credentialsSecretRef, and must be listed in the chart value snapshotServiceAccounts.
                              maxLength: 253
                              minLength: 1
                            caSecretRef:
                              type: object
                              description: CA certificate for verifying the endpoint's TLS certificate. It is trusted in addition to the default CAs.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret in the same namespace with the key ca.crt.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            serverSideEncryption:
                              type: object
                              description: Requests server-side encryption of new files.
                              x-kubernetes-validations:
                                - rule: "!has(self.kmsKeyId) || self.algorithm == 'aws:kms'"
                                  message: kmsKeyId needs the algorithm aws:kms
                              properties:
                                algorithm:
                                  type: string
                                  enum:
                                    - AES256
                                    - aws:kms
                                  description: SSE-S3 or SSE-KMS.
                                kmsKeyId:
                                  type: string
                                  description: ID, ARN or alias of the KMS key.
                                  maxLength: 2048
                              required:
                                - algorithm
                            proxyUrl:
                              type: string
                              description: URL of an HTTP proxy for the requests to the bucket.
                              maxLength: 512
                              pattern: ^https?://[^/ ]+$
                            prefix:
                              type: string
                              description: Prefix of the object keys in the bucket, such as backups/etcd.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - bucket
                        azure:
                          type: object
                          description: A container in Azure Blob Storage.
                          x-kubernetes-validations:
                            - rule: has(self.credentialsSecretRef) != has(self.serviceAccountName)
                              message: exactly one of credentialsSecretRef and serviceAccountName must be set
                          properties:
                            account:
                              type: string
                              description: Name of the storage account.
                              maxLength: 24
                              pattern: ^[a-z0-9]{3,24}$
                            container:
                              type: string
                              description: Name of the container.
                              maxLength: 63
                              minLength: 3
                              pattern: ^[a-z0-9][a-z0-9-]*[a-z0-9]$
                            endpoint:
                              type: string
                              description: URL of the account's Blob service. Defaults to https://ACCOUNT.blob.core.windows.net.
                              maxLength: 512
                              pattern: ^https?://[^/ ?#@]+(/[A-Za-z0-9._-]*)*$
                            credentialsSecretRef:
                              type: object
                              description: Secret in the same namespace with the object storage credentials. Set exactly one of credentialsSecretRef and serviceAccountName.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret with the key AZURE_STORAGE_KEY, or AZURE_STORAGE_SAS_TOKEN, or AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            serviceAccountName:
                              type: string
                              description: ServiceAccount in the same namespace that gets access to the storage through Microsoft Entra Workload ID. It is an alternative to credentialsSecretRef, and must be listed in the chart value snapshotServiceAccounts.
                              maxLength: 253
                              minLength: 1
                            caSecretRef:
                              type: object
                              description: CA certificate for verifying the endpoint's TLS certificate. It is trusted in addition to the default CAs.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret in the same namespace with the key ca.crt.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            proxyUrl:
                              type: string
                              description: URL of an HTTP proxy for the requests to the storage and to the identity provider.
                              maxLength: 512
                              pattern: ^https?://[^/ ]+$
                            prefix:
                              type: string
                              description: Prefix of the blob names in the container, such as backups/etcd.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - account
                            - container
                        gcs:
                          type: object
                          description: A bucket in Google Cloud Storage.
                          x-kubernetes-validations:
                            - rule: has(self.credentialsSecretRef) != has(self.serviceAccountName)
                              message: exactly one of credentialsSecretRef and serviceAccountName must be set
                          properties:
                            bucket:
                              type: string
                              description: Name of the bucket.
                              maxLength: 222
                              minLength: 3
                              pattern: ^[a-z0-9][a-z0-9._-]*[a-z0-9]$
                            endpoint:
                              type: string
                              description: URL of the service, such as a Private Service Connect endpoint. Defaults to https://storage.googleapis.com.
                              maxLength: 512
                              pattern: ^https?://[^/ ?#@]+(/[A-Za-z0-9._-]*)*$
                            credentialsSecretRef:
                              type: object
                              description: Secret in the same namespace with the object storage credentials. Set exactly one of credentialsSecretRef and serviceAccountName.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret whose key credentials.json has the JSON key of a service account.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            serviceAccountName:
                              type: string
                              description: ServiceAccount in the same namespace that gets access to the storage through Workload Identity Federation for GKE. It is an alternative to credentialsSecretRef, and must be listed in the chart value snapshotServiceAccounts.
                              maxLength: 253
                              minLength: 1
                            caSecretRef:
                              type: object
                              description: CA certificate for verifying the endpoint's TLS certificate. It is trusted in addition to the default CAs.
                              properties:
                                name:
                                  type: string
                                  description: Name of a Secret in the same namespace with the key ca.crt.
                                  maxLength: 253
                                  minLength: 1
                              required:
                                - name
                            proxyUrl:
                              type: string
                              description: URL of an HTTP proxy for the requests to the storage and to the identity provider.
                              maxLength: 512
                              pattern: ^https?://[^/ ]+$
                            prefix:
                              type: string
                              description: Prefix of the object names in the bucket, such as backups/etcd.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - bucket
                        pvc:
                          type: object
                          description: A directory on a PersistentVolumeClaim.
                          properties:
                            claimName:
                              type: string
                              description: Name of a PersistentVolumeClaim in the same namespace.
                              maxLength: 253
                              minLength: 1
                            subPath:
                              type: string
                              description: Directory in the volume. Defaults to the root of the volume.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - claimName
                    compression:
                      type: string
                      enum:
                        - None
                        - Zstd
                      description: Compression of the stored files. If unset, they are not compressed.
                    encryption:
                      type: object
                      description: Encrypts the stored files with age.
                      properties:
                        recipients:
                          type: array
                          description: Public keys to encrypt to. Any one of their private keys can decrypt.
                          x-kubernetes-validations:
                            - rule: size(self) > 0
                              message: at least one recipient is required
                          maxItems: 8
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An age public key.
                            maxLength: 2048
                            pattern: ^age1[0-9a-z]{58,}$
                        identitySecretRef:
                          type: object
                          description: Private key for restores, rehearsals and later verifications. Writing a backup does not need it.
                          properties:
                            name:
                              type: string
                              description: Name of a Secret in the same namespace. Its key named identity holds an age identity file.
                              maxLength: 253
                              minLength: 1
                          required:
                            - name
                      required:
                        - recipients
                    deletionPolicy:
                      type: string
                      enum:
                        - Retain
                        - Delete
                      description: Whether the snapshot file is kept (Retain) or deleted (Delete) when its EtcdLikeSnapshot is deleted. Defaults to Delete.
                      default: Delete
                    activeDeadlineSeconds:
                      type: integer
                      format: int32
                      description: Time that the Job which takes or verifies the snapshot may run, including retries, in seconds. Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.
                      default: 3600
                      minimum: 30
                      maximum: 86400
                  required:
                    - destination
                retention:
                  type: object
                  description: Retention policy for the snapshots of this schedule. A snapshot is deleted when it exceeds either limit, but the newest verified snapshot is always kept. If no limit is set, all snapshots are kept.
                  default: {}
                  properties:
                    keepLast:
                      type: integer
                      format: int32
                      description: Number of verified snapshots to keep. Older snapshots are deleted. If unset, there is no limit on the number.
                      minimum: 1
                      maximum: 1000
                    maxAgeSeconds:
                      type: integer
                      format: int32
                      description: Maximum age of a snapshot, in seconds. Older snapshots are deleted. If unset, there is no limit on the age.
                      minimum: 60
                      maximum: 315360000
              required:
                - clusterRef
                - schedule
                - template
            status:
              type: object
              description: Observed state of the schedule.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation that this status is based on.
                  minimum: 0
                lastScheduleTime:
                  type: string
                  format: date-time
                  description: Scheduled time of the last run that was started or skipped.
                lastSuccessfulTime:
                  type: string
                  format: date-time
                  description: Time when a snapshot of this schedule was last stored successfully.
                nextScheduleTime:
                  type: string
                  format: date-time
                  description: Scheduled time of the next run.
                restoredClusterId:
                  type: string
                  description: ID of the last restored cluster for which the schedule has started a snapshot.
                  maxLength: 16
                  pattern: ^[0-9a-f]+$
                active:
                  type: array
                  description: Snapshots of this schedule that are currently running.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of an EtcdLikeSnapshot.
                    maxLength: 253
                conditions:
                  type: array
                  description: Current conditions of the resource, at most one of each type.
                  maxItems: 32
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    description: One aspect of the current state of the resource.
                    properties:
                      type:
                        type: string
                        description: Type of the condition, in CamelCase.
                        maxLength: 63
                        pattern: ^[A-Z][A-Za-z]*$
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: "Status of the condition: True, False or Unknown."
                      observedGeneration:
                        type: integer
                        format: int64
                        description: The metadata.generation that this condition is based on.
                        minimum: 0
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: Time when the status of the condition last changed.
                      reason:
                        type: string
                        description: Machine-readable reason for the status, in CamelCase.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[A-Z][A-Za-z]*$
                      message:
                        type: string
                        description: Human-readable details about the status.
                        maxLength: 4096
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Cluster
          type: string
          jsonPath: .spec.clusterRef.name
        - name: Schedule
          type: string
          jsonPath: .spec.schedule
        - name: Time Zone
          type: string
          jsonPath: .spec.timeZone
        - name: Suspend
          type: boolean
          jsonPath: .spec.suspend
        - name: Last
          type: date
          jsonPath: .status.lastScheduleTime
        - name: Last Success
          type: date
          jsonPath: .status.lastSuccessfulTime
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
