# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikesnapshots.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeSnapshot
    listKind: EtcdLikeSnapshotList
    plural: etcdlikesnapshots
    singular: etcdlikesnapshot
    shortNames:
      - els
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: A snapshot (backup) of an EtcdLikeCluster, stored in object storage or on a PVC and verified by a trial restore.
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
              description: The cluster to back up and the destination of the snapshot. Immutable.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: the spec of a snapshot cannot change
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
                  description: Whether the snapshot file is kept (Retain) or deleted (Delete) when its EtcdLikeSnapshot is deleted. Defaults to Retain.
                  default: Retain
                activeDeadlineSeconds:
                  type: integer
                  format: int32
                  description: Time that the Job which takes or verifies the snapshot may run, including retries, in seconds. Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.
                  default: 3600
                  minimum: 30
                  maximum: 86400
              required:
                - clusterRef
                - destination
            status:
              type: object
              description: Observed state of the snapshot.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - Failed
                  description: Phase of the snapshot.
                artifact:
                  type: object
                  description: The stored snapshot file.
                  properties:
                    uri:
                      type: string
                      description: URI of the snapshot file.
                      maxLength: 2048
                    sizeBytes:
                      type: integer
                      format: int64
                      description: Size of the snapshot file, in bytes.
                      minimum: 0
                    sha256:
                      type: string
                      description: SHA-256 of the file, in hexadecimal.
                      maxLength: 64
                  required:
                    - uri
                    - sizeBytes
                    - sha256
                revision:
                  type: integer
                  format: int64
                  description: Revision of the snapshot.
                  minimum: 0
                hash:
                  type: integer
                  format: int64
                  description: KV hash (HashKV) at the revision of the snapshot.
                  minimum: 0
                totalKeys:
                  type: integer
                  format: int64
                  description: Number of keys that exist at the revision of the snapshot.
                  minimum: 0
                storageVersion:
                  type: string
                  description: Storage version of the snapshot.
                  maxLength: 32
                clusterId:
                  type: string
                  description: ID of the cluster that the snapshot was taken from, in hexadecimal.
                  maxLength: 16
                lineage:
                  type: array
                  description: ID of that cluster, followed by the IDs of the clusters that its data was restored from.
                  maxItems: 16
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: A cluster ID or a data directory ID, in hexadecimal.
                    maxLength: 16
                    pattern: ^[0-9a-f]+$
                replaces:
                  type: array
                  description: IDs of the clusters that restores in place have stopped, unless the data descends from them. Their snapshots may expire.
                  maxItems: 16
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: A cluster ID or a data directory ID, in hexadecimal.
                    maxLength: 16
                    pattern: ^[0-9a-f]+$
                timeline:
                  type: string
                  description: The timeline that the snapshot belongs to. It equals clusterId, unless the cluster's revision has fallen. Members of 0.6.0 do not report it.
                  maxLength: 16
                  pattern: ^[0-9a-f]+$
                otherHistories:
                  type: array
                  description: The other timelines that the destination held when this snapshot was taken. Unset if it could not be listed.
                  maxItems: 5
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: A timeline that no other has replaced.
                    properties:
                      id:
                        type: string
                        description: ID of the timeline, for latest.timeline of a restore.
                        maxLength: 16
                        pattern: ^[0-9a-f]+$
                      cluster:
                        type: string
                        description: The cluster that its newest snapshot was taken from, as NAMESPACE/NAME.
                        maxLength: 253
                      snapshots:
                        type: integer
                        format: int64
                        description: Number of its snapshots.
                        minimum: 0
                      takenAt:
                        type: string
                        format: date-time
                        description: Time of its newest snapshot.
                      revision:
                        type: integer
                        format: int64
                        description: Revision of its newest snapshot.
                        minimum: 0
                      totalKeys:
                        type: integer
                        format: int64
                        description: Number of keys in its newest snapshot.
                        minimum: 0
                    required:
                      - id
                      - snapshots
                      - takenAt
                filesWithoutManifest:
                  type: integer
                  format: int64
                  description: Number of older files in the destination that had no manifest, and may be of another timeline.
                  minimum: 0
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
                member:
                  type: string
                  description: Name of the member that the snapshot was taken from.
                  maxLength: 253
                startedAt:
                  type: string
                  format: date-time
                  description: Time when the snapshot Job was created.
                completedAt:
                  type: string
                  format: date-time
                  description: Time when the file was stored or the snapshot failed.
                verifiedAt:
                  type: string
                  format: date-time
                  description: Time of the last verification, whether it succeeded or failed.
                verifyRequest:
                  type: string
                  description: The last value of the annotation etcdlike.io/verify that the operator has handled. Set the annotation to a new value to verify the snapshot again.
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
        - name: Phase
          type: string
          jsonPath: .status.phase
        - name: Verified
          type: string
          jsonPath: .status.conditions[?(@.type=="Verified")].status
        - name: Revision
          type: integer
          jsonPath: .status.revision
        - name: Bytes
          type: integer
          jsonPath: .status.artifact.sizeBytes
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: URI
          type: string
          jsonPath: .status.artifact.uri
          priority: 1
        - name: Member
          type: string
          jsonPath: .status.member
          priority: 1
