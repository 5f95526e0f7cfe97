# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikemembers.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeMember
    listKind: EtcdLikeMemberList
    plural: etcdlikemembers
    singular: etcdlikemember
    shortNames:
      - elm
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: One member of an EtcdLikeCluster. The operator creates and updates it. Delete it to have the member replaced.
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
              description: Identity and storage of the member. The operator sets these fields.
              x-kubernetes-validations:
                - rule: self.clusterName == oldSelf.clusterName && self.slot == oldSelf.slot && self.role == oldSelf.role && self.volumeName == oldSelf.volumeName && self.clusterToken == oldSelf.clusterToken
                  message: a member's identity cannot change
                - rule: has(self.restoreFrom) == has(oldSelf.restoreFrom) && (!has(self.restoreFrom) || self.restoreFrom == oldSelf.restoreFrom)
                  message: the source of a member's initial data cannot change
                - rule: "!has(oldSelf.clusterId) || (has(self.clusterId) && self.clusterId == oldSelf.clusterId)"
                  message: clusterId cannot change once it is set
              properties:
                clusterName:
                  type: string
                  description: Name of the EtcdLikeCluster that the member belongs to. Immutable.
                  maxLength: 253
                clusterToken:
                  type: string
                  description: The initial cluster token (--initial-cluster-token). Immutable.
                  maxLength: 253
                clusterId:
                  type: string
                  description: ID of the cluster, in hexadecimal. It is set once the cluster is formed, and prevents this member from bootstrapping another cluster. Immutable once set.
                  maxLength: 16
                  pattern: ^[0-9a-f]+$
                slot:
                  type: integer
                  format: int32
                  description: Ordinal of the member in the cluster. A replacement reuses the slot of the member that it replaces. Immutable.
                  minimum: 0
                  maximum: 19
                role:
                  type: string
                  enum:
                    - Seed
                    - Joiner
                  description: "How the member entered the cluster. Seed: it bootstrapped the cluster. Joiner: it was added later. Immutable."
                initialCluster:
                  type: string
                  description: The members that this member starts with (--initial-cluster), as NAME=URL pairs. The operator creates the Pod only after this is set.
                  maxLength: 8192
                restoreFrom:
                  type: object
                  description: Source of the member's initial data, if it is the first member of a restored cluster. Immutable.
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
                    latest:
                      type: object
                      description: If set, source is a directory, and the newest verified snapshot in it is restored.
                      properties:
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
                    archive:
                      type: object
                      description: If set, source is the directory of a continuous archive, and this is the point to restore.
                      properties:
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
                        position:
                          type: string
                          description: The entry of the archive that the trial restore reached, as RANGE:INDEX.
                          maxLength: 32
                          pattern: ^[0-9]+:[0-9]+$
                    identitySecretRef:
                      type: object
                      description: Private key for an encrypted source.
                      properties:
                        name:
                          type: string
                          description: Name of a Secret in the same namespace. Its key named identity holds an age identity file.
                          maxLength: 253
                          minLength: 1
                      required:
                        - name
                    ifNoBackup:
                      type: string
                      enum:
                        - Wait
                        - StartEmpty
                      description: "What happens if the location of latest or archive holds no backup. Wait (the default): the cluster waits for one. StartEmpty: it starts without data, but only if the location can be listed and is empty. StartEmpty uses only backups of the cluster's own namespace and name, and only the newest."
                    maxAgeSeconds:
                      type: integer
                      format: int32
                      description: Maximum age of the backup, in seconds. If it is older, nothing is restored, and the cluster waits until this field is raised or removed. If unset, there is no limit. Requires spec.version 0.7.0 or later.
                      minimum: 1
                      maximum: 315360000
                    survivor:
                      type: object
                      description: The surviving member of the previous cluster whose data is restored.
                      properties:
                        volumeName:
                          type: string
                          description: Name of the surviving member's PersistentVolumeClaim.
                          maxLength: 253
                          minLength: 1
                        acceptLoss:
                          type: boolean
                          description: Whether the restore continues if damage has destroyed data.
                      required:
                        - volumeName
                    bumpRevision:
                      type: integer
                      format: int64
                      description: 0 keeps the revision of the backup. Otherwise the restored cluster starts at a revision that grows with the time of the restore, and all earlier revisions are marked as compacted, so that watchers do not mistake the restored timeline for the old one. If the backup or status.revisionCeiling is already above that revision, this number is added to it. Defaults to 1000000000.
                      default: 1000000000
                      minimum: 0
                      maximum: 1000000000000
                volumeName:
                  type: string
                  description: Name of the member's PersistentVolumeClaim. Immutable.
                  maxLength: 253
                storage:
                  type: object
                  description: Storage settings of the member's PVC.
                  properties:
                    size:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Requested size of the member's PVC.
                    storageClassName:
                      type: string
                      description: StorageClass of the member's PVC. If unset, the default StorageClass is used.
                      maxLength: 253
                  required:
                    - size
              required:
                - clusterName
                - clusterToken
                - slot
                - role
                - volumeName
                - storage
            status:
              type: object
              description: Last observed state of the member.
              properties:
                memberId:
                  type: string
                  description: Member ID, in hexadecimal.
                  maxLength: 16
                phase:
                  type: string
                  enum:
                    - Pending
                    - Learner
                    - Ready
                    - Failed
                    - Stopped
                    - Terminating
                  description: Lifecycle phase of the member.
                version:
                  type: string
                  description: The etcd version that the member is compatible with.
                  maxLength: 253
                release:
                  type: string
                  description: The etcdlike release that the member runs, or ran last.
                  maxLength: 253
                deliveries:
                  type: array
                  description: The copies of binding Secrets that the operator has created in other namespaces.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: A copy of a binding Secret.
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the copy.
                        maxLength: 253
                      name:
                        type: string
                        description: Name of the copy.
                        maxLength: 253
                      uid:
                        type: string
                        description: UID of the copy, by which the operator recognizes it without its labels.
                        maxLength: 253
                    required:
                      - namespace
                      - name
                      - uid
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Cluster
          type: string
          jsonPath: .spec.clusterName
        - name: Phase
          type: string
          jsonPath: .status.phase
        - name: ID
          type: string
          jsonPath: .status.memberId
        - name: Version
          type: string
          jsonPath: .status.version
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Volume
          type: string
          jsonPath: .spec.volumeName
          priority: 1
        - name: Release
          type: string
          jsonPath: .status.release
