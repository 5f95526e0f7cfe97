# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikedefrags.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeDefrag
    listKind: EtcdLikeDefragList
    plural: etcdlikedefrags
    singular: etcdlikedefrag
    shortNames:
      - eld
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: One defragmentation run over the members of an EtcdLikeCluster, one member at a time and the leader last.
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
              description: Parameters of the defragmentation run. Immutable.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: spec is immutable; create another EtcdLikeDefrag
              properties:
                clusterRef:
                  type: object
                  description: The EtcdLikeCluster to defragment. It must be in the same namespace.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeCluster.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
                rule:
                  type: object
                  description: Selects the members to defragment. Set either all, or at least one of freeSpaceAbove and quotaUsageAbove.
                  x-kubernetes-validations:
                    - rule: self.all != (has(self.freeSpaceAbove) || has(self.quotaUsageAbove))
                      message: set either all, or at least one of freeSpaceAbove and quotaUsageAbove
                  properties:
                    all:
                      type: boolean
                      description: If true, selects every member, regardless of how much space would be reclaimed. Defaults to false.
                      default: false
                    freeSpaceAbove:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Selects members whose database has at least this much free space (its size minus the size in use), such as 200Mi.
                      x-kubernetes-validations:
                        - rule: "!quantity(string(self)).isLessThan(quantity('0'))"
                          message: the quantity must not be negative
                    quotaUsageAbove:
                      type: string
                      description: Selects members whose database size is at least this percentage of the storage quota, such as 80%.
                      maxLength: 4
                      pattern: ^([1-9][0-9]?|100)%$
                    minReclaim:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Skips members where less than this much space would be reclaimed, even if freeSpaceAbove or quotaUsageAbove selects them. Defaults to 32Mi.
                      default: 32Mi
                      x-kubernetes-validations:
                        - rule: "!quantity(string(self)).isLessThan(quantity('0'))"
                          message: the quantity must not be negative
                memberTimeoutSeconds:
                  type: integer
                  format: int32
                  description: Time that the defragmentation of one member may take before it counts as failed, in seconds. Defaults to 3600 (1 hour). The limit grows in proportion for a database above 8 GiB.
                  default: 3600
                  minimum: 10
                  maximum: 86400
                ttlSecondsAfterFinished:
                  type: integer
                  format: int32
                  description: Time after the run has finished until the operator deletes this object, in seconds. If unset, the object is kept.
                  minimum: 0
                  maximum: 31536000
              required:
                - clusterRef
                - rule
            status:
              type: object
              description: Observed state of the defragmentation run.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - PartiallySucceeded
                    - Failed
                  description: Phase of the run. PartiallySucceeded means that some members failed and others did not.
                message:
                  type: string
                  description: What the run is waiting for, or why it failed.
                  maxLength: 1024
                startedAt:
                  type: string
                  format: date-time
                  description: Time when the run selected its members.
                completedAt:
                  type: string
                  format: date-time
                  description: Time when the run finished.
                members:
                  type: array
                  description: Progress and result for each member.
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: Progress and result for one member.
                    properties:
                      name:
                        type: string
                        description: Name of the member.
                        maxLength: 253
                      role:
                        type: string
                        enum:
                          - Leader
                          - Follower
                          - Learner
                        description: Raft role of the member when the run started.
                      outcome:
                        type: string
                        enum:
                          - Pending
                          - Running
                          - Defragmented
                          - Skipped
                          - Failed
                        description: Result of the run for this member.
                      reason:
                        type: string
                        description: Why the member was skipped, or why its defragmentation failed.
                        maxLength: 512
                      dbSizeBytesBefore:
                        type: integer
                        format: int64
                        description: Size of the member's database before defragmentation, in bytes.
                        minimum: 0
                      dbSizeBytesAfter:
                        type: integer
                        format: int64
                        description: Size of the member's database after defragmentation, in bytes.
                        minimum: 0
                    required:
                      - name
                      - role
                      - outcome
                      - dbSizeBytesBefore
                reclaimedBytes:
                  type: integer
                  format: int64
                  description: Total space reclaimed on all members, in bytes.
                  minimum: 0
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
        - name: Reclaimed
          type: integer
          jsonPath: .status.reclaimedBytes
          description: Bytes
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Message
          type: string
          jsonPath: .status.message
          priority: 1
