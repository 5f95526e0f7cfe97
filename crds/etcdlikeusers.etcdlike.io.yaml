# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeusers.etcdlike.io
  labels:
    servicebinding.io/provisioned-service: "true"
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: A user of an EtcdLikeCluster, with a password from a Secret.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 200
              message: the name has at most 200 characters
            - rule: "!((has(self.spec.name) ? self.spec.name : self.metadata.name) in ['root', 'etcdlike-operator'])"
              message: "root and etcdlike-operator belong to the cluster itself: see its spec.auth"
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
              description: The user as it should be.
              x-kubernetes-validations:
                - rule: self.authentication == oldSelf.authentication
                  message: authentication cannot change; create another user
                - rule: self.authentication == 'Password' || !has(self.passwordSecretRef)
                  message: a user with authentication Certificate has no password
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
                  description: Name that the user signs in with; the name of this object when absent.
                  maxLength: 253
                  minLength: 1
                roles:
                  type: array
                  description: Roles of the user, each declared by an EtcdLikeRole of the same cluster. Other roles are revoked.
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
                  description: "Certificate: the user has no password, and signs in with a certificate whose common name is the user's."
                  default: Password
                passwordSecretRef:
                  type: object
                  description: A Secret of the same namespace with the keys username, which is the user's name, and password. The operator follows its changes. When absent, the operator makes NAME-login with a random password.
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
                  description: Whether a user of this name that is in the cluster already is taken over. Otherwise it stays as it is.
                  default: false
              required:
                - clusterRef
            status:
              type: object
              description: The user as it is.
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
                secretName:
                  type: string
                  description: The Secret with the password.
                  maxLength: 253
                binding:
                  type: object
                  description: The Secret with everything that an application needs to connect.
                  properties:
                    name:
                      type: string
                      description: Name of the Secret.
                      maxLength: 253
                  required:
                    - name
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
