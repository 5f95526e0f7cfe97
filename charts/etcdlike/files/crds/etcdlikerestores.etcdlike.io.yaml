# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikerestores.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: An EtcdLikeCluster that exists gets the content of a snapshot in place of its own.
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
              description: What is restored, and from where. It cannot change.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: the spec of a restore cannot change
                - rule: self.consent == self.clusterRef.name
                  message: consent is the name of the cluster whose content is replaced
                  fieldPath: .consent
                - rule: "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.survivor)].filter(given, given).size() == 1"
                  message: exactly one of snapshotRef, source, latest and survivor is given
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
                consent:
                  type: string
                  description: "The cluster's name again: whatever was written to it since the snapshot is lost, and all of its members stop."
                  maxLength: 43
                  minLength: 1
                snapshotRef:
                  type: object
                  description: A snapshot that was taken and not found damaged.
                  properties:
                    name:
                      type: string
                      description: Name of an EtcdLikeSnapshot of the same namespace.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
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
                  description: The newest verified snapshot in this destination, written as in the schedule that took it. Needs members of 0.2.0 or newer.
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
                  description: "A member of the cluster whose disk is left, in place of a snapshot: what its log holds is kept."
                  x-kubernetes-validations:
                    - rule: "!has(self.acceptBehind) || (has(self.member) && self.acceptBehind == self.member)"
                      message: acceptBehind is the name that member has
                  properties:
                    member:
                      type: string
                      description: Name of a member; without it the one that is furthest. One that is behind another is refused.
                      maxLength: 63
                      minLength: 1
                    acceptBehind:
                      type: string
                      description: "The member's name again: it is taken although others are further, whose writes are lost."
                      maxLength: 63
                      minLength: 1
                bumpRevision:
                  type: integer
                  format: int64
                  description: How far the revision moves on, everything below being compacted; 0 keeps it.
                  default: 1000000000
                  minimum: 0
                  maximum: 1000000000000
                activeDeadlineSeconds:
                  type: integer
                  format: int32
                  description: How long the Job may take, its retries included.
                  default: 3600
                  minimum: 30
                  maximum: 86400
              required:
                - clusterRef
                - consent
            status:
              type: object
              description: What has become of it.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Verifying
                    - Restoring
                    - Succeeded
                    - Failed
                  description: Where it stands.
                revision:
                  type: integer
                  format: int64
                  description: Revision that the snapshot holds.
                  minimum: 0
                chosen:
                  type: object
                  description: "With latest: the snapshot that was chosen and verified."
                  properties:
                    name:
                      type: string
                      description: Path of the file below the cluster's folder.
                      maxLength: 1024
                    sha256:
                      type: string
                      description: SHA-256 of the file, in hexadecimal.
                      maxLength: 64
                  required:
                    - name
                    - sha256
                members:
                  type: array
                  description: "With survivor: how far the members were that answered, and the volumes of the others."
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: A member before the restore.
                    properties:
                      name:
                        type: string
                        description: Name of the member.
                        maxLength: 253
                      raftIndex:
                        type: integer
                        format: int64
                        description: Up to where it knew entries as committed.
                        minimum: 0
                      lastLogTerm:
                        type: integer
                        format: int64
                        description: Term of the last entry of its log.
                        minimum: 0
                      lastLogIndex:
                        type: integer
                        format: int64
                        description: Index of the last entry of its log.
                        minimum: 0
                      seenAt:
                        type: string
                        format: date-time
                        description: When it said so.
                    required:
                      - name
                      - raftIndex
                completedAt:
                  type: string
                  format: date-time
                  description: When it ended.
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
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
