# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikedefrags.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: One run that defragments the members of an EtcdLikeCluster, the leader last.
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
              description: What is to be done. It cannot change.
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: a run cannot change; create another
              properties:
                clusterRef:
                  type: object
                  description: The cluster, in the same namespace.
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
                  description: Which members are defragmented.
                  x-kubernetes-validations:
                    - rule: self.all != (has(self.freeSpaceAbove) || has(self.quotaUsageAbove))
                      message: a rule is either all, or freeSpaceAbove, quotaUsageAbove or both
                  properties:
                    all:
                      type: boolean
                      description: Every member, however little it would free.
                      default: false
                    freeSpaceAbove:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Members whose store has at least this much free space.
                      x-kubernetes-validations:
                        - rule: "!quantity(string(self)).isLessThan(quantity('0'))"
                          message: the amount is not negative
                    quotaUsageAbove:
                      type: string
                      description: Members whose store takes at least this part of its quota, such as 80%.
                      maxLength: 4
                      pattern: ^([1-9][0-9]?|100)%$
                    minReclaim:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Members that would free less are left alone by both.
                      default: 32Mi
                      x-kubernetes-validations:
                        - rule: "!quantity(string(self)).isLessThan(quantity('0'))"
                          message: the amount is not negative
                memberTimeoutSeconds:
                  type: integer
                  format: int32
                  description: How long one member may take before its part of the run has failed.
                  default: 3600
                  minimum: 10
                  maximum: 86400
                ttlSecondsAfterFinished:
                  type: integer
                  format: int32
                  description: The object is deleted this long after the run is over; kept without it.
                  minimum: 0
                  maximum: 31536000
              required:
                - clusterRef
                - rule
            status:
              type: object
              description: How it goes.
              properties:
                phase:
                  type: string
                  enum:
                    - Pending
                    - Running
                    - Succeeded
                    - PartiallySucceeded
                    - Failed
                  description: "Where the run stands. PartiallySucceeded: some members failed, some did not."
                message:
                  type: string
                  description: What it waits for, or why it failed.
                  maxLength: 1024
                startedAt:
                  type: string
                  format: date-time
                  description: When the members were chosen.
                completedAt:
                  type: string
                  format: date-time
                  description: When it was over.
                members:
                  type: array
                  description: Every member.
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: One member.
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
                        description: Its part when the run began.
                      outcome:
                        type: string
                        enum:
                          - Pending
                          - Running
                          - Defragmented
                          - Skipped
                          - Failed
                        description: What came of it.
                      reason:
                        type: string
                        description: Why it was skipped or failed.
                        maxLength: 512
                      dbSizeBytesBefore:
                        type: integer
                        format: int64
                        description: Size of its store before.
                        minimum: 0
                      dbSizeBytesAfter:
                        type: integer
                        format: int64
                        description: Size of its store after.
                        minimum: 0
                    required:
                      - name
                      - role
                      - outcome
                      - dbSizeBytesBefore
                reclaimedBytes:
                  type: integer
                  format: int64
                  description: What all members together gave back.
                  minimum: 0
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
