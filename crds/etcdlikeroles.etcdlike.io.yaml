# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeroles.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: "A role of an EtcdLikeCluster: which keys its users may read and write."
          x-kubernetes-validations:
            - rule: "(has(self.spec.name) ? self.spec.name : self.metadata.name) != 'root'"
              message: the role root has all rights, and cannot be declared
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
              description: The role as it should be.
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
                name:
                  type: string
                  description: Name of the role in the cluster; the name of this object when absent.
                  maxLength: 253
                  minLength: 1
                permissions:
                  type: array
                  description: What users with this role may do. Other permissions of the role are revoked.
                  default: []
                  maxItems: 100
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: What may be done with some keys.
                    x-kubernetes-validations:
                      - rule: "(has(self.key) ? 1 : 0) + (has(self.prefix) ? 1 : 0) + (has(self.range) ? 1 : 0) == 1"
                        message: exactly one of key, prefix and range is given
                      - rule: "!has(self.key) || size(self.key) > 0"
                        message: a key is not empty
                      - rule: "!has(self.range) || !has(self.range.to) || self.range.from < self.range.to"
                        message: range.from comes before range.to
                    properties:
                      access:
                        type: string
                        enum:
                          - Read
                          - Write
                          - ReadWrite
                        description: What may be done with the keys.
                      key:
                        type: string
                        description: This key alone.
                        maxLength: 1024
                      prefix:
                        type: string
                        description: All keys that begin with this; all keys when it is empty.
                        maxLength: 1024
                      range:
                        type: object
                        description: All keys from one up to another, in the order of their bytes.
                        properties:
                          from:
                            type: string
                            description: The first key.
                            maxLength: 1024
                          to:
                            type: string
                            description: The first key that is not in the range. Without it the range has no end.
                            maxLength: 1024
                        required:
                          - from
                    required:
                      - access
                adopt:
                  type: boolean
                  description: Whether a role of this name that is in the cluster already is taken over. Otherwise it stays as it is.
                  default: false
              required:
                - clusterRef
            status:
              type: object
              description: The role as it is.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: metadata.generation this status was made from.
                  minimum: 0
                clusterId:
                  type: string
                  description: Id of the cluster that has it.
                  maxLength: 16
                name:
                  type: string
                  description: Its name there.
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
