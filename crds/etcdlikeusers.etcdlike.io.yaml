# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeusers.etcdlike.io
  labels:
    servicebinding.io/provisioned-service: "true"
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeUser
    listKind: EtcdLikeUserList
    plural: etcdlikeusers
    singular: etcdlikeuser
    shortNames:
      - elu
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: A user in an EtcdLikeCluster, who authenticates with a password from a Secret or with a client certificate.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 200
              message: metadata.name must have at most 200 characters
            - rule: "!((has(self.spec.name) ? self.spec.name : self.metadata.name) in ['root', 'etcdlike-operator'])"
              message: "the user names root and etcdlike-operator are reserved: see spec.auth of the EtcdLikeCluster"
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
              description: Desired state of the user.
              x-kubernetes-validations:
                - rule: self.authentication == oldSelf.authentication
                  message: authentication is immutable; create another user
                - rule: self.authentication == 'Password' || !has(self.passwordSecretRef)
                  message: passwordSecretRef must not be set when authentication is Certificate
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
                  description: User name that clients authenticate with. Defaults to metadata.name.
                  maxLength: 253
                  minLength: 1
                roles:
                  type: array
                  description: Roles granted to the user. Each must be declared by an EtcdLikeRole of the same cluster. The operator revokes any role of the user that is not listed here.
                  default: []
                  maxItems: 50
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a role.
                    maxLength: 253
                    minLength: 1
                authentication:
                  type: string
                  enum:
                    - Password
                    - Certificate
                  description: "How the user authenticates. Password (the default): with a password from a Secret. Certificate: the user has no password and presents a client certificate whose common name (CN) is the user name. Immutable."
                  default: Password
                passwordSecretRef:
                  type: object
                  description: Secret in the same namespace with the keys username (which must match the user name) and password. When the Secret changes, the operator updates the password. If unset, the operator creates the Secret NAME-login with a random password, where NAME is the name of this object.
                  properties:
                    name:
                      type: string
                      description: Name of the Secret.
                      maxLength: 253
                      minLength: 1
                  required:
                    - name
                adopt:
                  type: boolean
                  description: Whether to take over a user with this name that already exists in the cluster. If false (the default), the existing user is left unchanged and the Ready condition reports NameTaken.
                  default: false
              required:
                - clusterRef
            status:
              type: object
              description: Observed state of the user.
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
                secretName:
                  type: string
                  description: Name of the Secret that holds the user's password.
                  maxLength: 253
                binding:
                  type: object
                  description: The binding Secret, which holds everything that an application needs to connect, in the format of the Service Binding specification.
                  properties:
                    name:
                      type: string
                      description: Name of the Secret.
                      maxLength: 253
                  required:
                    - name
                hasBindingSecret:
                  type: boolean
                  description: Whether the operator has created the binding Secret. It then corrects that Secret even if another writer removes its labels and owner.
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
