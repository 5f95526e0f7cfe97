# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikemembers.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: One member of an EtcdLikeCluster. Written by the operator; deleting it replaces the member.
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
              description: The member's identity.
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
                  description: The EtcdLikeCluster it belongs to.
                  maxLength: 253
                clusterToken:
                  type: string
                  description: The initial cluster token.
                  maxLength: 253
                clusterId:
                  type: string
                  description: "Id of the formed cluster in hexadecimal: the latch that keeps this member from forming another."
                  maxLength: 16
                  pattern: ^[0-9a-f]+$
                slot:
                  type: integer
                  format: int32
                  description: Its place among the members, reused by its replacement.
                  minimum: 0
                  maximum: 19
                role:
                  type: string
                  enum:
                    - Seed
                    - Joiner
                  description: The seed formed the cluster; joiners were added to it.
                initialCluster:
                  type: string
                  description: Members it starts with, as NAME=URL pairs. Its Pod waits for it.
                  maxLength: 8192
                restoreFrom:
                  type: object
                  description: What its data begins with.
                  properties:
                    source:
                      type: object
                      description: A snapshot file, of etcdlike or of etcd.
                      x-kubernetes-validations:
                        - rule: has(self.s3) != has(self.pvc)
                          message: exactly one of s3 and pvc is given
                      properties:
                        s3:
                          type: object
                          description: An object in a store that speaks S3.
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
                            key:
                              type: string
                              description: Key of the object.
                              maxLength: 1024
                              minLength: 1
                          required:
                            - bucket
                            - key
                        pvc:
                          type: object
                          description: A file on a volume.
                          properties:
                            claimName:
                              type: string
                              description: Name of a PersistentVolumeClaim of the same namespace.
                              maxLength: 253
                              minLength: 1
                            path:
                              type: string
                              description: Path of the file in the volume.
                              maxLength: 512
                              minLength: 1
                              pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                          required:
                            - claimName
                            - path
                        sha256:
                          type: string
                          description: SHA-256 of the file, in hexadecimal. Without it the sum in the file itself has to do.
                          maxLength: 64
                          pattern: ^[0-9a-f]{64}$
                    latest:
                      type: object
                      description: The source is a folder, whose newest verified snapshot is restored.
                      properties:
                        cluster:
                          type: string
                          description: The cluster that the snapshots were taken of, as NAME or NAMESPACE/NAME. The default is the name of the cluster that is restored.
                          maxLength: 107
                          pattern: ^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$
                        before:
                          type: string
                          format: date-time
                          description: Only snapshots that were taken before this time count.
                    survivor:
                      type: object
                      description: A member of before whose data is taken over.
                      properties:
                        volumeName:
                          type: string
                          description: Name of its PersistentVolumeClaim.
                          maxLength: 253
                          minLength: 1
                      required:
                        - volumeName
                    bumpRevision:
                      type: integer
                      format: int64
                      description: How far the revision moves on, everything below being compacted; 0 keeps it.
                      default: 1000000000
                      minimum: 0
                      maximum: 1000000000000
                volumeName:
                  type: string
                  description: Name of its PersistentVolumeClaim.
                  maxLength: 253
                storage:
                  type: object
                  description: Its volume.
                  properties:
                    size:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Size of its volume.
                    storageClassName:
                      type: string
                      description: Storage class of its volume.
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
              description: The member as it was last seen.
              properties:
                memberId:
                  type: string
                  description: Member id in hexadecimal.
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
                  description: Where the member stands.
                version:
                  type: string
                  description: The etcd version that the member is compatible with.
                  maxLength: 253
                release:
                  type: string
                  description: The etcdlike release that the member runs, or ran last.
                  maxLength: 253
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
