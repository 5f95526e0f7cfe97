# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikerestores.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeRestore
    listKind: EtcdLikeRestoreList
    plural: etcdlikerestores
    singular: etcdlikerestore
    shortNames:
      - elr
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: An in-place restore, which replaces the data of an existing EtcdLikeCluster with that of a snapshot or a surviving member.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 52 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
              message: metadata.name must be a DNS label of at most 52 characters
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
              description: The cluster to restore and the source of its data. Set exactly one of snapshotRef, source, latest, archive and survivor, or only toTime or toRevision for the cluster's own archive. Immutable.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: the spec of a restore cannot change
                - rule: self.consent == self.clusterRef.name
                  message: consent must equal clusterRef.name, the cluster whose data is replaced
                  fieldPath: .consent
                - rule: "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.survivor), has(self.archive) || has(self.toTime) || has(self.toRevision) || has(self.timeline)].filter(given, given).size() == 1"
                  message: exactly one of snapshotRef, source, latest and survivor must be set, or else archive, toTime or toRevision
                - rule: "!has(self.toTime) || !has(self.toRevision)"
                  message: toTime and toRevision exclude each other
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
                consent:
                  type: string
                  description: Must equal clusterRef.name. It confirms that all members will be stopped and that everything written since the snapshot will be lost.
                  maxLength: 43
                  minLength: 1
                snapshotRef:
                  type: object
                  description: Restores an EtcdLikeSnapshot. The snapshot must have completed and must not have failed verification.
                  properties:
                    name:
                      type: string
                      description: Name of an EtcdLikeSnapshot in the same namespace.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
                source:
                  type: object
                  description: Restores a snapshot file written by etcdlike or etcd. Set exactly one of s3, azure, gcs and pvc.
                  x-kubernetes-validations:
                    - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                      message: exactly one of s3, azure, gcs and pvc must be set
                  properties:
                    s3:
                      type: object
                      description: A snapshot file in S3-compatible object storage.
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
                        key:
                          type: string
                          description: Key of the snapshot object in the bucket.
                          maxLength: 1024
                          minLength: 1
                      required:
                        - bucket
                        - key
                    azure:
                      type: object
                      description: A snapshot file in Azure Blob Storage.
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
                        key:
                          type: string
                          description: Name of the snapshot's blob in the container.
                          maxLength: 1024
                          minLength: 1
                      required:
                        - account
                        - container
                        - key
                    gcs:
                      type: object
                      description: A snapshot file in Google Cloud Storage.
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
                        key:
                          type: string
                          description: Name of the snapshot object in the bucket.
                          maxLength: 1024
                          minLength: 1
                      required:
                        - bucket
                        - key
                    pvc:
                      type: object
                      description: A snapshot file on a PersistentVolumeClaim.
                      properties:
                        claimName:
                          type: string
                          description: Name of a PersistentVolumeClaim in the same namespace.
                          maxLength: 253
                          minLength: 1
                        path:
                          type: string
                          description: Path of the snapshot file, relative to the root of the volume.
                          maxLength: 512
                          minLength: 1
                          pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                      required:
                        - claimName
                        - path
                    sha256:
                      type: string
                      description: Expected SHA-256 of the file, in hexadecimal. If unset, only the checksum embedded in the file is verified.
                      maxLength: 64
                      pattern: ^[0-9a-f]{64}$
                latest:
                  type: object
                  description: Restores the newest verified snapshot in a destination. Set s3, azure, gcs or pvc as in the schedule that took the snapshots.
                  x-kubernetes-validations:
                    - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                      message: exactly one of s3, azure, gcs and pvc must be set
                    - rule: "!has(self.timeline) || !has(self.history)"
                      message: timeline and history exclude each other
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
                    cluster:
                      type: string
                      description: The cluster that the snapshots were taken from, as NAMESPACE/NAME, or as NAME for any namespace. Defaults to the namespace and name of the cluster that is being restored.
                      maxLength: 107
                      pattern: ^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$
                    before:
                      type: string
                      format: date-time
                      description: If set, only snapshots taken before this time (RFC 3339) are considered.
                    history:
                      type: string
                      description: Another name for latest.timeline.
                      maxLength: 16
                      pattern: ^[0-9a-f]+$
                    timeline:
                      type: string
                      description: Restores this timeline, or the one that has replaced it. It is required only if several timelines may hold the newest data, which the error then lists.
                      maxLength: 16
                      pattern: ^[0-9a-f]+$
                archive:
                  type: object
                  description: Restores from a continuous archive. Set s3, azure, gcs or pvc as in spec.backup.continuous.destination of the archived cluster. Without toTime and toRevision, the latest state is restored.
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
                    cluster:
                      type: string
                      description: The cluster that was archived, as NAME or NAMESPACE/NAME. Defaults to the cluster that is being restored.
                      maxLength: 107
                      pattern: ^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$
                toTime:
                  type: string
                  format: date-time
                  description: Restores the state at this time (RFC 3339) from a continuous archive.
                toRevision:
                  type: integer
                  format: int64
                  description: Restores the state right after this revision from a continuous archive.
                  minimum: 1
                  maximum: 999999999999999
                timeline:
                  type: integer
                  format: int32
                  description: The timeline to restore. It is required only if several timelines have the target.
                  minimum: 1
                identitySecretRef:
                  type: object
                  description: Private key for an encrypted snapshot or archive. Defaults to encryption.identitySecretRef of the EtcdLikeSnapshot or of the cluster's spec.backup.continuous.
                  properties:
                    name:
                      type: string
                      description: Name of a Secret in the same namespace. Its key named identity holds an age identity file.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
                survivor:
                  type: object
                  description: Restores from the volume of a surviving member instead of a snapshot, for example after quorum is permanently lost. All entries in that member's Raft log are kept.
                  x-kubernetes-validations:
                    - rule: "!has(self.acceptBehind) || (has(self.member) && self.acceptBehind == self.member)"
                      message: acceptBehind must equal member
                  properties:
                    member:
                      type: string
                      description: Name of the member to restore from. Defaults to the member with the most up-to-date Raft log. A member that is behind another is rejected unless acceptBehind is set.
                      maxLength: 63
                      minLength: 1
                    acceptBehind:
                      type: string
                      description: Set this to the same name as member to restore from that member even if others are ahead of it. Writes that only the others have are lost.
                      maxLength: 63
                      minLength: 1
                    acceptLoss:
                      type: boolean
                      description: Continues if the member's volume is damaged and data is lost. The log of the new member's init container lists the losses.
                bumpRevision:
                  type: integer
                  format: int64
                  description: 0 keeps the revision of the backup. Otherwise the restored cluster starts at a revision that grows with the time of the restore, and all earlier revisions are marked as compacted, so that watchers do not mistake the restored timeline for the old one. If the backup or status.revisionCeiling is already above that revision, this number is added to it. Defaults to 1000000000.
                  default: 1000000000
                  minimum: 0
                  maximum: 1000000000000
                activeDeadlineSeconds:
                  type: integer
                  format: int32
                  description: Time that the Job which takes or verifies the snapshot may run, including retries, in seconds. Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.
                  default: 3600
                  minimum: 30
                  maximum: 86400
              required:
                - clusterRef
                - consent
            status:
              type: object
              description: Observed state of the restore.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Verifying
                    - Restoring
                    - Succeeded
                    - Failed
                  description: Phase of the restore.
                takenAt:
                  type: string
                  format: date-time
                  description: Time of the restored data.
                revision:
                  type: integer
                  format: int64
                  description: Revision of the restored data, before bumpRevision.
                  minimum: 0
                totalKeys:
                  type: integer
                  format: int64
                  description: Number of keys in the restored data.
                  minimum: 0
                highestRevision:
                  type: integer
                  format: int64
                  description: The highest revision on any timeline of the archive that is restored.
                  minimum: 0
                chosen:
                  type: object
                  description: The snapshot that was selected and verified, if spec.latest is set.
                  properties:
                    name:
                      type: string
                      description: Path of the snapshot file, relative to the cluster's directory in the destination.
                      maxLength: 1024
                    sha256:
                      type: string
                      description: SHA-256 of the file, in hexadecimal.
                      maxLength: 64
                  required:
                    - name
                    - sha256
                point:
                  type: object
                  description: The point of the archive that was verified. Exactly this point is restored.
                  properties:
                    source:
                      type: object
                      description: Restores a snapshot file written by etcdlike or etcd. Set exactly one of s3, azure, gcs and pvc.
                      x-kubernetes-validations:
                        - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                          message: exactly one of s3, azure, gcs and pvc must be set
                      properties:
                        s3:
                          type: object
                          description: A snapshot file in S3-compatible object storage.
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
                            key:
                              type: string
                              description: Key of the snapshot object in the bucket.
                              maxLength: 1024
                              minLength: 1
                          required:
                            - bucket
                            - key
                        azure:
                          type: object
                          description: A snapshot file in Azure Blob Storage.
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
                            key:
                              type: string
                              description: Name of the snapshot's blob in the container.
                              maxLength: 1024
                              minLength: 1
                          required:
                            - account
                            - container
                            - key
                        gcs:
                          type: object
                          description: A snapshot file in Google Cloud Storage.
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
                            key:
                              type: string
                              description: Name of the snapshot object in the bucket.
                              maxLength: 1024
                              minLength: 1
                          required:
                            - bucket
                            - key
                        pvc:
                          type: object
                          description: A snapshot file on a PersistentVolumeClaim.
                          properties:
                            claimName:
                              type: string
                              description: Name of a PersistentVolumeClaim in the same namespace.
                              maxLength: 253
                              minLength: 1
                            path:
                              type: string
                              description: Path of the snapshot file, relative to the root of the volume.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - claimName
                            - path
                        sha256:
                          type: string
                          description: Expected SHA-256 of the file, in hexadecimal. If unset, only the checksum embedded in the file is verified.
                          maxLength: 64
                          pattern: ^[0-9a-f]{64}$
                    position:
                      type: string
                      description: The entry of the archive that the trial restore reached, as RANGE:INDEX.
                      maxLength: 32
                      pattern: ^[0-9]+:[0-9]+$
                  required:
                    - source
                    - position
                members:
                  type: array
                  description: Raft log position of each member, if spec.survivor is set. For members that did not respond, it is read from their volumes.
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: Raft log position of one member before the restore.
                    properties:
                      name:
                        type: string
                        description: Name of the member.
                        maxLength: 253
                      raftIndex:
                        type: integer
                        format: int64
                        description: Raft commit index of the member.
                        minimum: 0
                      lastLogTerm:
                        type: integer
                        format: int64
                        description: Term of the last entry in the member's Raft log.
                        minimum: 0
                      lastLogIndex:
                        type: integer
                        format: int64
                        description: Index of the last entry in the member's Raft log.
                        minimum: 0
                      seenAt:
                        type: string
                        format: date-time
                        description: Time when this position was reported.
                    required:
                      - name
                      - raftIndex
                damagedSnapshots:
                  type: object
                  description: Snapshot files that were found damaged. Their EtcdLikeSnapshots no longer count as verified.
                  properties:
                    files:
                      type: array
                      description: The newest damaged files.
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of a snapshot file, without its directory.
                        maxLength: 253
                    foundAt:
                      type: string
                      format: date-time
                      description: Time of the check. A later verification of an EtcdLikeSnapshot takes precedence.
                  required:
                    - files
                    - foundAt
                completedAt:
                  type: string
                  format: date-time
                  description: Time when the restore finished.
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
        - name: Phase
          type: string
          jsonPath: .status.phase
        - name: Verified
          type: string
          jsonPath: .status.conditions[?(@.type=="Verified")].status
        - name: Revision
          type: integer
          jsonPath: .status.revision
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
