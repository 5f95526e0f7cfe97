# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikesnapshots.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: One snapshot of an EtcdLikeCluster in an object store or on a volume, verified by a restore.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 52 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
              message: the name is a DNS label of at most 52 characters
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
              description: What is taken and where it is put. It cannot change.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: the spec of a snapshot cannot change
              properties:
                clusterRef:
                  type: object
                  description: The cluster.
                  properties:
                    name:
                      type: string
                      description: Name of an EtcdLikeCluster of the same namespace.
                      maxLength: 43
                      minLength: 1
                  required:
                    - name
                destination:
                  type: object
                  description: Where the snapshot is put.
                  x-kubernetes-validations:
                    - rule: has(self.s3) != has(self.pvc)
                      message: exactly one of s3 and pvc is given
                  properties:
                    s3:
                      type: object
                      description: A store that speaks S3.
                      x-kubernetes-validations:
                        - rule: has(self.credentialsSecretRef) != has(self.serviceAccountName)
                          message: exactly one of credentialsSecretRef and serviceAccountName is given
                      properties:
                        bucket:
                          type: string
                          description: Bucket.
                          maxLength: 63
                          minLength: 3
                          pattern: ^[a-z0-9][a-z0-9.-]*[a-z0-9]$
                        endpoint:
                          type: string
                          description: URL of a server other than AWS' own.
                          maxLength: 512
                          pattern: ^https?://[^/ ]+$
                        region:
                          type: string
                          description: Region.
                          default: us-east-1
                          maxLength: 64
                          minLength: 1
                        forcePathStyle:
                          type: boolean
                          description: The bucket in the path instead of in the host name, as many servers want it.
                          default: false
                        credentialsSecretRef:
                          type: object
                          description: "Who asks: a Secret of the same namespace."
                          properties:
                            name:
                              type: string
                              description: Name of a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and AWS_SESSION_TOKEN for temporary ones.
                              maxLength: 253
                              minLength: 1
                          required:
                            - name
                        serviceAccountName:
                          type: string
                          description: "Who asks, in the place of a Secret: a service account of the same namespace that the platform gives a role in the store, as EKS does. The operator has to allow it."
                          maxLength: 253
                          minLength: 1
                        caSecretRef:
                          type: object
                          description: Authority of the server's certificate, beside the usual ones.
                          properties:
                            name:
                              type: string
                              description: Name of a Secret with the key ca.crt.
                              maxLength: 253
                              minLength: 1
                          required:
                            - name
                        prefix:
                          type: string
                          description: What the keys begin with.
                          maxLength: 512
                          minLength: 1
                          pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                      required:
                        - bucket
                    pvc:
                      type: object
                      description: A volume.
                      properties:
                        claimName:
                          type: string
                          description: Name of a PersistentVolumeClaim of the same namespace.
                          maxLength: 253
                          minLength: 1
                        subPath:
                          type: string
                          description: Folder in the volume.
                          maxLength: 512
                          minLength: 1
                          pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                      required:
                        - claimName
                deletionPolicy:
                  type: string
                  enum:
                    - Retain
                    - Delete
                  description: What becomes of the stored file when this object is deleted.
                  default: Retain
                activeDeadlineSeconds:
                  type: integer
                  format: int32
                  description: How long the Job may take, its retries included.
                  default: 3600
                  minimum: 30
                  maximum: 86400
              required:
                - clusterRef
                - destination
            status:
              type: object
              description: What has become of it.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - Failed
                  description: Where it stands.
                artifact:
                  type: object
                  description: The stored file.
                  properties:
                    uri:
                      type: string
                      description: Where the file is.
                      maxLength: 2048
                    sizeBytes:
                      type: integer
                      format: int64
                      description: Size of the file.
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
                  description: Revision of the store it holds.
                  minimum: 0
                hash:
                  type: integer
                  format: int64
                  description: HashKV at that revision.
                  minimum: 0
                totalKeys:
                  type: integer
                  format: int64
                  description: Keys that exist at that revision.
                  minimum: 0
                storageVersion:
                  type: string
                  description: Version of the storage.
                  maxLength: 32
                clusterId:
                  type: string
                  description: Cluster id in hexadecimal.
                  maxLength: 16
                member:
                  type: string
                  description: The member it was taken from.
                  maxLength: 253
                startedAt:
                  type: string
                  format: date-time
                  description: When the Job was made.
                completedAt:
                  type: string
                  format: date-time
                  description: When the file was stored, or given up.
                verifiedAt:
                  type: string
                  format: date-time
                  description: When it was last verified, with whatever outcome.
                verifyRequest:
                  type: string
                  description: The value of the annotation etcdlike.io/verify that was answered last.
                  maxLength: 253
                conditions:
                  type: array
                  description: Observations about the resource, one of each type.
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    description: One observation about the resource.
                    properties:
                      type:
                        type: string
                        description: What the condition is about.
                        maxLength: 63
                        pattern: ^[A-Z][A-Za-z]*$
                      status:
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        description: Whether it holds.
                      observedGeneration:
                        type: integer
                        format: int64
                        description: metadata.generation this condition was made from.
                        minimum: 0
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When status changed last.
                      reason:
                        type: string
                        description: Why, as one word for programs.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[A-Z][A-Za-z]*$
                      message:
                        type: string
                        description: Why, for people.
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
