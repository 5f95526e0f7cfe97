# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeroles.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeRole
    listKind: EtcdLikeRoleList
    plural: etcdlikeroles
    singular: etcdlikerole
    shortNames:
      - elro
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: A role in an EtcdLikeCluster, which defines the keys that its users may read and write.
          x-kubernetes-validations:
            - rule: "(has(self.spec.name) ? self.spec.name : self.metadata.name) != 'root'"
              message: the root role is built in, has all permissions and cannot be declared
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
              description: Desired state of the role.
              properties:
                clusterRef:
                  type: object
                  description: The EtcdLikeCluster that this object belongs to. It must be in the same namespace.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeCluster.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
                name:
                  type: string
                  description: Name of the role in the cluster. Defaults to metadata.name.
                  maxLength: 253
                  minLength: 1
                permissions:
                  type: array
                  description: Permissions that the role grants. The operator revokes any permission of the role that is not listed here.
                  default: []
                  maxItems: 100
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: A permission on a key, a prefix or a range. Set exactly one of key, prefix and range.
                    x-kubernetes-validations:
                      - rule: "(has(self.key) ? 1 : 0) + (has(self.prefix) ? 1 : 0) + (has(self.range) ? 1 : 0) == 1"
                        message: exactly one of key, prefix and range must be set
                      - rule: "!has(self.key) || size(self.key) > 0"
                        message: key must not be empty
                      - rule: "!has(self.range) || !has(self.range.to) || self.range.from < self.range.to"
                        message: range.from must be less than range.to
                    properties:
                      access:
                        type: string
                        enum:
                          - Read
                          - Write
                          - ReadWrite
                        description: "Type of access that is granted: Read, Write or ReadWrite."
                      key:
                        type: string
                        description: Grants access to this single key.
                        maxLength: 1024
                      prefix:
                        type: string
                        description: Grants access to all keys with this prefix. An empty prefix matches all keys.
                        maxLength: 1024
                      range:
                        type: object
                        description: Grants access to a range of keys, in byte order.
                        properties:
                          from:
                            type: string
                            description: First key of the range (inclusive).
                            maxLength: 1024
                          to:
                            type: string
                            description: End of the range (exclusive). If unset, the range has no upper bound.
                            maxLength: 1024
                        required:
                          - from
                    required:
                      - access
                adopt:
                  type: boolean
                  description: Whether to take over a role with this name that already exists in the cluster. If false (the default), the existing role is left unchanged and the Ready condition reports NameTaken.
                  default: false
              required:
                - clusterRef
            status:
              type: object
              description: Observed state of the role.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation that this status is based on.
                  minimum: 0
                clusterId:
                  type: string
                  description: ID of the cluster that holds this user or role, in hexadecimal.
                  maxLength: 16
                name:
                  type: string
                  description: Name of this user or role in the cluster.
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
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].message
          priority: 1
