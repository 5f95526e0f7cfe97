# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeclusters.etcdlike.io
  labels:
    servicebinding.io/provisioned-service: "true"
  annotations:
    etcdlike.io/schema-revision: "29"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeCluster
    listKind: EtcdLikeClusterList
    plural: etcdlikeclusters
    singular: etcdlikecluster
    shortNames:
      - elc
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: An etcd-compatible cluster of etcdlike members, managed by the operator.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 43 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              message: metadata.name must be a DNS label of at most 43 characters that starts with a letter
            - rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterId) || ((!has(self.spec.bootstrap) || (has(self.spec.bootstrap) && has(self.spec.bootstrap.restoreFrom) && has(self.spec.bootstrap.restoreFrom.ifNoBackup) && self.spec.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty')) && (has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.migrateFrom)) && has(oldSelf.status.migration) && oldSelf.status.migration.phase == 'Completed' && (!has(oldSelf.spec.bootstrap.migrateFrom.credentialsSecretRef) || (has(self.spec.auth) && has(self.spec.auth.credentialsSecretRef)) || (has(oldSelf.status.secretCopies) && oldSelf.status.secretCopies.exists(one, one.name.endsWith('-root-copy'))))) || ((has(self.spec.bootstrap) && has(self.spec.bootstrap.restoreFrom) && has(self.spec.bootstrap.restoreFrom.ifNoBackup) && self.spec.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty') && !(has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.migrateFrom))) || (!has(self.spec.bootstrap) && (has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.restoreFrom) && has(oldSelf.spec.bootstrap.restoreFrom.ifNoBackup) && oldSelf.spec.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty')) || (has(self.spec.bootstrap) == has(oldSelf.spec.bootstrap) && (!has(self.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap || ((has(self.spec.bootstrap) && has(self.spec.bootstrap.migrateFrom)) && (has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.migrateFrom)))))"
              message: "spec.bootstrap cannot change once the cluster is formed; migrateFrom can be removed when the migration is completed and status.secretCopies lists the password, and a restoreFrom with ifNoBackup: StartEmpty can be set or removed"
            - rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterId) || !(has(self.spec.bootstrap) && has(self.spec.bootstrap.migrateFrom)) || !(has(oldSelf.spec.bootstrap) && has(oldSelf.spec.bootstrap.migrateFrom)) || (has(self.spec.bootstrap.migrateFrom.peerTls) == has(oldSelf.spec.bootstrap.migrateFrom.peerTls) && (!has(self.spec.bootstrap.migrateFrom.peerTls) || self.spec.bootstrap.migrateFrom.peerTls == oldSelf.spec.bootstrap.migrateFrom.peerTls) && has(self.spec.bootstrap.migrateFrom.clusterDomain) == has(oldSelf.spec.bootstrap.migrateFrom.clusterDomain) && (!has(self.spec.bootstrap.migrateFrom.clusterDomain) || self.spec.bootstrap.migrateFrom.clusterDomain == oldSelf.spec.bootstrap.migrateFrom.clusterDomain))"
              message: "peerTls and clusterDomain of migrateFrom cannot change once a member has been added: abort first"
            - rule: "!(has(self.spec.bootstrap) && has(self.spec.bootstrap.migrateFrom)) || self.spec.bootstrap.migrateFrom.goal != 'Abort' || !has(oldSelf.status) || !has(oldSelf.status.migration) || !(oldSelf.status.migration.phase in ['Removing', 'Securing', 'Completed'])"
              message: the migration cannot be aborted once the source's members are being removed
            - rule: "!(has(self.spec.bootstrap) && has(self.spec.bootstrap.migrateFrom)) || !has(self.spec.bootstrap.migrateFrom.credentialsSecretRef) || !has(self.spec.auth) || !has(self.spec.auth.credentialsSecretRef) || self.spec.auth.credentialsSecretRef.name == self.spec.bootstrap.migrateFrom.credentialsSecretRef.name"
              message: auth.credentialsSecretRef and migrateFrom.credentialsSecretRef must not name different Secrets
            - rule: "!has(self.spec.services.aliases) || self.spec.services.aliases.all(alias, !(alias.name in [self.metadata.name + '-client', self.metadata.name + '-peer']))"
              message: an alias must not have the name of the cluster's client or peer Service
            - rule: (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || int(self.spec.version.split('.')[0]) == int(oldSelf.spec.version.split('.')[0])
              message: the major version cannot change
              fieldPath: .spec.version
            - rule: (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || int(self.spec.version.split('.')[1]) - int(oldSelf.spec.version.split('.')[1]) in [0, 1] || (has(oldSelf.status) && has(oldSelf.status.settledVersion) && int(self.spec.version.split('.')[1]) - int(oldSelf.status.settledVersion.split('.')[1]) in [0, 1])
              message: the minor version can only increase by one at a time, and cannot decrease
              fieldPath: .spec.version
            - rule: (oldSelf.spec.tls.client.mode == 'None' || (has(oldSelf.status) && has(oldSelf.status.plaintextMembers) && size(oldSelf.status.plaintextMembers) == oldSelf.status.replicas)) || self.spec.tls.client.mode != 'None'
              message: tls.client.mode cannot change to None once members serve TLS
            - rule: (oldSelf.spec.tls.client.mode == 'None' || (has(oldSelf.status) && has(oldSelf.status.plaintextMembers) && size(oldSelf.status.plaintextMembers) == oldSelf.status.replicas)) || (self.spec.tls.client.source == oldSelf.spec.tls.client.source && has(self.spec.tls.client.secretName) == has(oldSelf.spec.tls.client.secretName) && (!has(self.spec.tls.client.secretName) || self.spec.tls.client.secretName == oldSelf.spec.tls.client.secretName))
              message: source and secretName of tls.client cannot change once members serve TLS
            - rule: "string(self.spec.storage.size) == string(oldSelf.spec.storage.size) || (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || !quantity(string(self.spec.storage.size)).isLessThan(quantity(has(oldSelf.status) && has(oldSelf.status.storageSize) ? oldSelf.status.storageSize : string(oldSelf.spec.storage.size)))"
              message: spec.storage.size cannot be decreased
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
              description: Desired state of the cluster.
              default: {}
              x-kubernetes-validations:
                - rule: "!(has(self.backup) && has(self.backup.continuous) && has(self.bootstrap) && has(self.bootstrap.restoreFrom) && has(self.bootstrap.restoreFrom.latest) && has(self.bootstrap.restoreFrom.ifNoBackup) && self.bootstrap.restoreFrom.ifNoBackup == 'StartEmpty')"
                  message: "with backup.continuous and ifNoBackup: StartEmpty, restoreFrom needs archive in place of latest, because only the archive has the writes since the last snapshot"
              properties:
                replicas:
                  type: integer
                  format: int32
                  description: Number of members. It must be odd, or 0 to hibernate the cluster, which stops all members and keeps their PVCs. When it changes, the operator adds or removes one member at a time. Defaults to 3.
                  default: 3
                  x-kubernetes-validations:
                    - rule: self == 0 || self % 2 == 1
                      message: replicas must be odd, or 0 to hibernate
                  minimum: 0
                  maximum: 9
                version:
                  type: string
                  description: The etcdlike version of the members (x.y.z), which is also the image tag. Defaults to 0.7.0. Changing it triggers a rolling update. Once the cluster is formed, the major version cannot change and the minor version can only increase by one at a time.
                  default: 0.7.0
                  maxLength: 32
                  minLength: 5
                  pattern: ^(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})$
                image:
                  type: object
                  description: Container image of the members. Changing it triggers a rolling update.
                  default: {}
                  properties:
                    repository:
                      type: string
                      description: Image repository, without a tag. Defaults to the member image that the operator is configured with. If the chart value memberImage.allowedRepositories is set, it must allow this repository.
                      maxLength: 255
                      minLength: 1
                    digest:
                      type: string
                      description: Image digest (sha256:...) to use instead of the tag. spec.version must still state the version that the image contains.
                      maxLength: 71
                      pattern: ^sha256:[0-9a-f]{64}$
                    pullPolicy:
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                      description: Image pull policy of the member containers. Defaults to IfNotPresent.
                      default: IfNotPresent
                    pullSecrets:
                      type: array
                      description: Names of image pull Secrets in the same namespace.
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of a Secret.
                        maxLength: 253
                storage:
                  type: object
                  description: Persistent storage of the members. Each member has its own PersistentVolumeClaim (PVC).
                  default: {}
                  properties:
                    size:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Size of each member's PVC. Defaults to 8Gi. Increasing it expands the existing PVCs if the StorageClass allows volume expansion. Once the cluster is formed, volumes cannot shrink.
                      default: 8Gi
                    storageClassName:
                      type: string
                      description: StorageClass of the PVCs. If unset, the default StorageClass is used. Changing it to another class replaces the members one at a time.
                      maxLength: 253
                    accessMode:
                      type: string
                      enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                      description: Access mode of the PVCs. Defaults to ReadWriteOnce. ReadWriteOncePod prevents two Pods from mounting the same volume, and requires a CSI driver that supports it. A change applies only to new PVCs.
                      default: ReadWriteOnce
                    reclaimPolicy:
                      type: string
                      enum:
                        - Retain
                        - Delete
                      description: Whether a member's PVC is kept (Retain, the default) or deleted (Delete) when the member is removed or the cluster is deleted. A change also applies to existing PVCs.
                      default: Retain
                template:
                  type: object
                  description: Settings for the member Pods and for the Pods that take, verify and restore snapshots.
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.labels) || self.labels.all(name, !name.startsWith('etcdlike.io/'))"
                      message: labels with the prefix etcdlike.io/ are reserved for the operator
                      fieldPath: .labels
                    - rule: "!has(self.annotations) || self.annotations.all(name, !name.startsWith('etcdlike.io/'))"
                      message: annotations with the prefix etcdlike.io/ are reserved for the operator
                      fieldPath: .annotations
                    - rule: "!has(self.agentLabels) || self.agentLabels.all(name, !name.startsWith('etcdlike.io/'))"
                      message: labels with the prefix etcdlike.io/ are reserved for the operator
                      fieldPath: .agentLabels
                  properties:
                    labels:
                      type: object
                      description: Additional labels for the member Pods. Keys must not start with etcdlike.io/. Changing it triggers a rolling update.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: Value of the label or annotation.
                        maxLength: 4096
                    annotations:
                      type: object
                      description: Additional annotations for the member Pods. Keys must not start with etcdlike.io/. Changing it triggers a rolling update.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: Value of the label or annotation.
                        maxLength: 4096
                    resources:
                      type: object
                      description: CPU and memory requests and limits of the member container. If unset, members of clusters that 0.5.0 or later has created request 100m CPU and 256Mi of memory, unless a LimitRange covers that resource. Changing it triggers a rolling update.
                      properties:
                        requests:
                          type: object
                          description: Resource requests of the container, by resource name, such as cpu and memory.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: A resource quantity, such as 500m or 1Gi.
                        limits:
                          type: object
                          description: Resource limits of the container, by resource name, such as cpu and memory.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: A resource quantity, such as 500m or 1Gi.
                    agentResources:
                      type: object
                      description: CPU and memory requests and limits of the agent containers, which take, verify and restore snapshots. If unset, they request 100m CPU and 256Mi memory, with limits of 2 CPUs and 1Gi. Unless it sets ephemeral-storage, a Job that verifies a backup requests that by the size of the data.
                      properties:
                        requests:
                          type: object
                          description: Resource requests of the container, by resource name, such as cpu and memory.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: A resource quantity, such as 500m or 1Gi.
                        limits:
                          type: object
                          description: Resource limits of the container, by resource name, such as cpu and memory.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: A resource quantity, such as 500m or 1Gi.
                    agentLabels:
                      type: object
                      description: Additional labels for the Pods that take, verify and restore snapshots, for example labels that an admission policy requires. Keys must not start with etcdlike.io/.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: Value of the label or annotation.
                        maxLength: 4096
                    agentAnnotations:
                      type: object
                      description: Additional annotations for the Pods that take, verify and restore snapshots.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: Value of the label or annotation.
                        maxLength: 4096
                    nodeSelector:
                      type: object
                      description: Node selector for the member Pods. Changing it triggers a rolling update.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: Value of the label or annotation.
                        maxLength: 4096
                    tolerations:
                      type: array
                      description: Tolerations for the member Pods. Changing it triggers a rolling update.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A toleration, in the same format as in a Pod spec.
                        x-kubernetes-preserve-unknown-fields: true
                    affinity:
                      type: object
                      description: Affinity for the member Pods, in the same format as in a Pod spec. It applies in addition to spec.spread. Changing it triggers a rolling update.
                      x-kubernetes-preserve-unknown-fields: true
                    priorityClassName:
                      type: string
                      description: Name of the PriorityClass of the member Pods. Changing it triggers a rolling update.
                      maxLength: 253
                    pod:
                      type: object
                      description: A strategic merge patch for the spec of the member Pods, for example to add sidecars, environment variables, volumes, a ServiceAccount or a security context. It requires the chart value allowPodTemplates, because it grants more access than the permission to create a cluster otherwise does. Changing it triggers a rolling update.
                      x-kubernetes-preserve-unknown-fields: true
                    terminationGracePeriodSeconds:
                      type: integer
                      format: int32
                      description: Time that a member has to shut down gracefully, in seconds. Defaults to 30. Changing it triggers a rolling update.
                      default: 30
                      minimum: 1
                      maximum: 3600
                spread:
                  type: object
                  description: Topology spread of the member Pods across nodes and zones. Changing it triggers a rolling update.
                  default: {}
                  properties:
                    mode:
                      type: string
                      enum:
                        - Preferred
                        - Required
                        - None
                      description: "How strictly members are spread. Preferred (the default): members share a node or zone if the scheduler has no better choice. Required: a Pod stays Pending rather than violate the spread, and nodes must have every label in topologyKeys. None: members are not spread."
                      default: Preferred
                    topologyKeys:
                      type: array
                      description: Node labels that define the topology domains to spread members across. Defaults to kubernetes.io/hostname and topology.kubernetes.io/zone.
                      default:
                        - kubernetes.io/hostname
                        - topology.kubernetes.io/zone
                      maxItems: 4
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Key of a node label.
                        maxLength: 317
                        minLength: 1
                services:
                  type: object
                  description: Settings for the Services that the operator creates for the cluster.
                  default: {}
                  properties:
                    client:
                      type: object
                      description: The client Service, NAME-client, where NAME is the name of the cluster. It routes only to voting members.
                      default: {}
                      properties:
                        type:
                          type: string
                          enum:
                            - ClusterIP
                            - NodePort
                            - LoadBalancer
                          description: Type of the client Service. Defaults to ClusterIP.
                          default: ClusterIP
                        labels:
                          type: object
                          description: Additional labels for the client Service.
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            description: Value of the label or annotation.
                            maxLength: 4096
                        annotations:
                          type: object
                          description: Annotations for the client Service.
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            description: Value of the label or annotation.
                            maxLength: 4096
                        ipFamilyPolicy:
                          type: string
                          enum:
                            - SingleStack
                            - PreferDualStack
                            - RequireDualStack
                          description: IP family policy of the client Service (spec.ipFamilyPolicy of a Service).
                        loadBalancerClass:
                          type: string
                          description: Load balancer implementation for a client Service of type LoadBalancer (spec.loadBalancerClass of a Service).
                          maxLength: 253
                        trafficDistribution:
                          type: string
                          enum:
                            - PreferClose
                            - PreferSameZone
                          description: Routes each client to a member in its own zone, if there is one (spec.trafficDistribution of a Service). PreferClose needs Kubernetes 1.31, and its newer name PreferSameZone 1.34.
                        externalTrafficPolicy:
                          type: string
                          enum:
                            - Cluster
                            - Local
                          description: Whether the client Service routes external traffic to all members (Cluster) or only to those on the receiving node (Local), as spec.externalTrafficPolicy of a Service does.
                    aliases:
                      type: array
                      description: Further Services that lead to the members, so that applications can keep the names that they use today. Removing an entry deletes its Service.
                      maxItems: 8
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: One further Service.
                        x-kubernetes-validations:
                          - rule: "!has(self.ordinals) || (self.port == 2379 && !has(self.type))"
                            message: a Service with ordinals is headless, so it has no type and its port is 2379
                          - rule: has(self.ordinals) == has(oldSelf.ordinals)
                            message: "a Service cannot change between headless and not: remove the entry first"
                        properties:
                          name:
                            type: string
                            description: Name of the Service. The members' client certificates of source Auto include it.
                            maxLength: 63
                            pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                          port:
                            type: integer
                            format: int32
                            description: Port of the Service. Defaults to 2379.
                            default: 2379
                            minimum: 1
                            maximum: 65535
                          type:
                            type: string
                            enum:
                              - ClusterIP
                              - NodePort
                              - LoadBalancer
                            description: Type of the Service. If unset, it is ClusterIP, or the type that a Service had when it was taken over.
                          labels:
                            type: object
                            description: Additional labels for the Service.
                            maxProperties: 64
                            additionalProperties:
                              type: string
                              description: Value of the label or annotation.
                              maxLength: 4096
                          annotations:
                            type: object
                            description: Annotations for the Service.
                            maxProperties: 64
                            additionalProperties:
                              type: string
                              description: Value of the label or annotation.
                              maxLength: 4096
                          ordinals:
                            type: object
                            description: Makes the Service headless, with the host names PREFIX-0.SERVICE, PREFIX-1.SERVICE and so on, as a StatefulSet has. Each leads to a ready voter, also while a member is being replaced.
                            x-kubernetes-validations:
                              - rule: size(self.prefix) <= 61
                                message: prefix must have at most 61 characters
                            properties:
                              prefix:
                                type: string
                                description: Start of the host names, usually the name of the StatefulSet that had them.
                                maxLength: 63
                                pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                              count:
                                type: integer
                                format: int32
                                description: Number of host names. Defaults to spec.replicas.
                                minimum: 1
                                maximum: 9
                            required:
                              - prefix
                        required:
                          - name
                objectLabels:
                  type: object
                  description: Additional labels for the objects other than Pods that the operator creates for the cluster, for example labels that an admission policy requires. They apply to the Services, the PodDisruptionBudget and the NetworkPolicy, and to PVCs and Secrets created after the change. Keys must not start with etcdlike.io/.
                  x-kubernetes-validations:
                    - rule: self.all(name, !name.startsWith('etcdlike.io/'))
                      message: labels with the prefix etcdlike.io/ are reserved for the operator
                  maxProperties: 64
                  additionalProperties:
                    type: string
                    description: Value of the label or annotation.
                    maxLength: 4096
                access:
                  type: object
                  description: Restricts access to the client port with a NetworkPolicy, which takes effect only if the network plugin enforces NetworkPolicies. If unset, access is OwnNamespace, except that it is Anywhere if a Service is not of type ClusterIP, or the cluster was migrated from etcd or created before this field existed.
                  x-kubernetes-validations:
                    - rule: has(self.peers) == (self.from == 'Listed')
                      message: peers must be set when from is Listed, and only then
                  properties:
                    from:
                      type: string
                      enum:
                        - Anywhere
                        - OwnNamespace
                        - Listed
                        - Unmanaged
                      description: "Which clients may connect. Anywhere: all clients. OwnNamespace: Pods in the cluster's namespace. Listed: only the sources in peers. Unmanaged: the operator's NetworkPolicy does not apply, so only your own NetworkPolicies do."
                    peers:
                      type: array
                      description: Sources that may connect in addition to the operator and its Jobs. Required when from is Listed, and not allowed otherwise.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A podSelector, namespaceSelector or ipBlock, in the same format as an ingress from entry of a NetworkPolicy.
                        x-kubernetes-preserve-unknown-fields: true
                  required:
                    - from
                auth:
                  type: object
                  description: Client authentication and the root password. Declare other users and roles with EtcdLikeUser and EtcdLikeRole objects.
                  properties:
                    enabled:
                      type: boolean
                      description: Whether clients must authenticate. The operator enables or disables authentication without restarting members. If unset, the operator leaves the cluster's current setting unchanged.
                    credentialsSecretRef:
                      type: object
                      description: "Secret in the same namespace with the keys username and password of a user that has the root role. If enabled is true, the user must be root: the operator sets root's password from this Secret and updates it when the Secret changes. If unset and enabled is true, the operator creates the Secret NAME-root-login with a random password, where NAME is the name of the cluster."
                      properties:
                        name:
                          type: string
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                        passwordKey:
                          type: string
                          description: Key that holds the password of root, such as etcd-root-password, for a Secret that does not have the keys username and password. It must start with etcd.
                          maxLength: 253
                          pattern: ^etcd[-._a-zA-Z0-9]*$
                      required:
                        - name
                    jwt:
                      type: object
                      description: Makes members issue JWTs, which stay valid when a member restarts, instead of simple tokens (--auth-token). Changing it triggers a rolling update.
                      properties:
                        secretName:
                          type: string
                          description: Name of a Secret in the same namespace with the private key.
                          maxLength: 253
                          minLength: 1
                        key:
                          type: string
                          description: Key of the private key in the Secret. It must start with jwt. Defaults to jwt-token.pem.
                          default: jwt-token.pem
                          maxLength: 253
                          pattern: ^jwt[-._a-zA-Z0-9]*$
                        signMethod:
                          type: string
                          enum:
                            - RS256
                            - RS384
                            - RS512
                            - PS256
                            - PS384
                            - PS512
                            - ES256
                            - ES384
                            - ES512
                            - EdDSA
                          description: Signing algorithm. Defaults to RS256.
                          default: RS256
                        ttlSeconds:
                          type: integer
                          format: int32
                          description: Lifetime of a token, in seconds. Defaults to 600.
                          default: 600
                          minimum: 1
                          maximum: 31536000
                      required:
                        - secretName
                    tokenTtlSeconds:
                      type: integer
                      format: int32
                      description: Idle time after which an auth token expires, in seconds (--auth-token-ttl). Defaults to 300. Changing it triggers a rolling update.
                      minimum: 1
                      maximum: 2592000
                binding:
                  type: object
                  description: Settings for the binding Secrets, which hold everything that an application needs to connect.
                  properties:
                    deliverTo:
                      type: array
                      description: Copies of binding Secrets that the operator maintains in other namespaces. Removing an entry deletes its copy.
                      default: []
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: One copy of a binding Secret. The copy is named NAMESPACE.NAME, after the namespace and name of the original.
                        properties:
                          namespace:
                            type: string
                            description: Namespace to copy the binding Secret to. It must be in the operator's scope.
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          user:
                            type: string
                            description: Name of the EtcdLikeUser whose binding Secret is copied. If unset, the cluster's own binding Secret is copied, which contains the root password.
                            maxLength: 170
                            minLength: 1
                        required:
                          - namespace
                tls:
                  type: object
                  description: TLS for peer and client traffic. By default, peer traffic uses mutual TLS and client traffic is not encrypted.
                  default: {}
                  properties:
                    peer:
                      type: object
                      description: TLS for peer traffic between members. Immutable.
                      default:
                        mode: Mutual
                        source: Auto
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretName)
                          message: secretName must be set when source is Secret, and only then
                        - rule: self.mode != 'None' || self.source == 'Auto'
                          message: source must be unset or Auto when mode is None, because no certificates are used
                        - rule: self == oldSelf
                          message: tls.peer cannot change once the cluster exists; to use new certificates from the same CA, update the existing Secret
                      properties:
                        mode:
                          type: string
                          enum:
                            - Mutual
                            - None
                          description: "Mutual (the default): members authenticate each other with mutual TLS (mTLS). None: peer traffic is not encrypted."
                          default: Mutual
                        source:
                          type: string
                          enum:
                            - Auto
                            - Secret
                          description: "Source of the certificates. Auto (the default): the operator creates a CA, and issues and renews the certificates. Secret: you provide them in the Secret named by secretName."
                          default: Auto
                        secretName:
                          type: string
                          description: Name of a Secret in the same namespace with the keys tls.crt, tls.key and ca.crt, as cert-manager writes them. All members use it. Required when source is Secret, and not allowed otherwise.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    client:
                      type: object
                      description: TLS for traffic between clients and members. Once members serve TLS, source and secretName are immutable.
                      default:
                        mode: None
                        source: Auto
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretName)
                          message: secretName must be set when source is Secret, and only then
                        - rule: self.mode != 'None' || self.source == 'Auto'
                          message: source must be unset or Auto when mode is None, because no certificates are used
                        - rule: "!has(self.hosts) || (self.mode != 'None' && self.source == 'Auto')"
                          message: hosts requires mode Server or Mutual and source Auto, because it applies to certificates that the operator issues
                      properties:
                        mode:
                          type: string
                          enum:
                            - None
                            - Server
                            - Mutual
                          description: "None (the default): client traffic is not encrypted. Server: members serve TLS, and clients verify their certificates. Mutual: members also require client certificates (mTLS). Changing it triggers a rolling update. Once members serve TLS, it cannot be set back to None."
                          default: None
                        source:
                          type: string
                          enum:
                            - Auto
                            - Secret
                          description: "Source of the certificates. Auto (the default): the operator creates a CA, and issues and renews the certificates. Secret: you provide them in the Secret named by secretName."
                          default: Auto
                        secretName:
                          type: string
                          description: Name of a Secret in the same namespace with the keys tls.crt, tls.key and ca.crt, as cert-manager writes them. All members use it. Required when source is Secret, and not allowed otherwise.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        allowPlaintext:
                          type: boolean
                          description: If true, members also accept clients without TLS on the same port. Set it while you migrate the clients of a running cluster to TLS. Defaults to false. Changing it triggers a rolling update.
                        caKeyAlgorithm:
                          type: string
                          enum:
                            - ECDSA
                            - RSA
                          description: "The key of the client CA that the operator creates: ECDSA P-256 (the default), or RSA with 3072 bits. A change takes effect at the next CA rotation."
                        hosts:
                          type: array
                          description: Additional DNS names and IP addresses (subject alternative names) for the members' certificates, such as those of a load balancer. Requires source Auto and mode Server or Mutual. Changing it reissues the certificates.
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: A DNS name, which may start with the wildcard *., or an IP address.
                            maxLength: 253
                            pattern: ^(\*\.)?[A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?$|^[0-9a-fA-F:]*:[0-9a-fA-F:.]*$
                    rotation:
                      type: object
                      description: Renewal of certificates and rotation of CAs, for source Auto.
                      default: {}
                      properties:
                        renewBeforeSeconds:
                          type: integer
                          format: int32
                          description: Time before expiry at which a certificate is renewed, in seconds. Certificates are valid for 90 days, and renewal does not restart members. Defaults to 2592000 (30 days).
                          default: 2592000
                          minimum: 3600
                          maximum: 6912000
                        caOverlapSeconds:
                          type: integer
                          format: int32
                          description: Duration of each of the two phases of a client CA rotation, in seconds. In the first, clients must load the new ca.crt before the new CA starts signing. In the second, they must load their new certificate before the old CA is no longer trusted. Defaults to 604800 (7 days).
                          default: 604800
                          minimum: 300
                          maximum: 31536000
                options:
                  type: object
                  description: Configuration of the members. Each field sets the etcd flag that its description names. Changing any of them triggers a rolling update.
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.heartbeatIntervalMs) || !has(self.electionTimeoutMs) || self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs"
                      message: electionTimeoutMs must be at least five times heartbeatIntervalMs
                    - rule: "!has(self.electionTimeoutMs) || has(self.heartbeatIntervalMs) || self.electionTimeoutMs >= 500"
                      message: electionTimeoutMs must be at least 500 when heartbeatIntervalMs has its default of 100
                    - rule: "!has(self.heartbeatIntervalMs) || has(self.electionTimeoutMs) || self.heartbeatIntervalMs <= 200"
                      message: heartbeatIntervalMs must be at most 200 when electionTimeoutMs has its default of 1000
                  properties:
                    quotaBackendBytes:
                      type: integer
                      format: int64
                      description: "Storage quota of each member, in bytes (--quota-backend-bytes). If unset, it is derived from spec.storage.size: 3.5 GiB for an 8Gi volume, and 45 GiB for 100Gi. The volume must hold a database of this size, a copy of it for defragmentation or a snapshot, and the WAL."
                      minimum: 1
                    maxRequestBytes:
                      type: integer
                      format: int32
                      description: Maximum size of a client request, in bytes (--max-request-bytes). Defaults to 1572864 (1.5 MiB).
                      minimum: 1
                      maximum: 67108864
                    snapshotCount:
                      type: integer
                      format: int32
                      description: Number of applied Raft entries between Raft snapshots (--snapshot-count). Defaults to 10000.
                      minimum: 100
                      maximum: 10000000
                    heartbeatIntervalMs:
                      type: integer
                      format: int32
                      description: Interval between the leader's Raft heartbeats, in milliseconds (--heartbeat-interval). Defaults to 100.
                      minimum: 10
                      maximum: 10000
                    electionTimeoutMs:
                      type: integer
                      format: int32
                      description: Time without a heartbeat after which a follower starts an election, in milliseconds (--election-timeout). It must be at least five times heartbeatIntervalMs. Defaults to 1000.
                      minimum: 50
                      maximum: 50000
                    compatibleVersion:
                      type: string
                      enum:
                        - "3.6"
                        - "3.7"
                      description: The etcd version that the cluster moves to (--compatible-version). With 3.7, etcd 3.6 can no longer read its data or snapshots. Defaults to 3.6. A cluster whose data are at 3.7 stays there until you run etcdctl downgrade.
                    logLevel:
                      type: string
                      enum:
                        - debug
                        - info
                        - warn
                        - error
                      description: Log level of the members (--log-level). Defaults to info.
                    corruptionCheck:
                      type: object
                      description: Data corruption checks, which raise the CORRUPT alarm if the members' data differs and no member exits for it. Both checks are enabled by default.
                      properties:
                        intervalSeconds:
                          type: integer
                          format: int32
                          description: Interval at which the leader compares the KV hashes of all members, in seconds (--corrupt-check-time). 0 disables the check. Defaults to 21600 (6 hours).
                          minimum: 0
                          maximum: 2592000
                        afterCompaction:
                          type: boolean
                          description: Whether the leader compares the KV hashes of the members after each compaction (feature gate CompactHashCheck), or hourly if the store exceeds 64 MiB. Defaults to true.
                    compactNearQuota:
                      type: boolean
                      description: Whether the members compact the oldest history, defragment and disarm NOSPACE when the database nears its quota (--compact-near-quota). Defaults to true, except on clusters that were created by an operator before 0.3.0, and during a migration from etcd.
                    autoCompaction:
                      type: object
                      description: Automatic compaction of the key history by the members. If unset, the history grows until a client compacts it, as kube-apiserver does, or until compactNearQuota applies.
                      x-kubernetes-validations:
                        - rule: self.mode != 'revision' || self.retention.matches('^[0-9]+$')
                          message: retention must be a number of revisions when mode is revision
                      properties:
                        mode:
                          type: string
                          enum:
                            - periodic
                            - revision
                          description: Whether retention is a duration (periodic, the default) or a number of revisions (revision). Sets --auto-compaction-mode.
                          default: periodic
                        retention:
                          type: string
                          description: "Amount of history to keep (--auto-compaction-retention): a duration such as 1h in periodic mode, or a number of revisions in revision mode."
                          maxLength: 32
                          minLength: 1
                          pattern: ^([0-9]+|([0-9]+(\.[0-9]+)?(ms|s|m|h))+)$
                      required:
                        - retention
                prefixQuotas:
                  type: array
                  description: Storage limits for key prefixes. Members reject a write that would grow a prefix beyond its limit. A change restarts no member.
                  x-kubernetes-validations:
                    - rule: self.filter(one, one.prefix.contains('*')).size() <= 16
                      message: at most 16 prefixes may contain *
                  maxItems: 500
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - prefix
                  items:
                    type: object
                    description: One quota.
                    x-kubernetes-validations:
                      - rule: has(self.bytes) || has(self.keys)
                        message: set bytes, keys or both
                    properties:
                      prefix:
                        type: string
                        description: The key prefix. With */ in it, as in /tenants/*/, the limits apply to each name in that place separately.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[ -)+-\[\]-~]*(\*/[ -)+-\[\]-~]*)?$
                      bytes:
                        x-kubernetes-int-or-string: true
                        anyOf:
                          - type: integer
                          - type: string
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                        maxLength: 32
                        description: Maximum size of the current keys and values, such as 100Mi.
                      keys:
                        type: integer
                        format: int64
                        description: Maximum number of keys.
                        minimum: 0
                    required:
                      - prefix
                leadership:
                  type: object
                  description: Placement of the leader. A change restarts no member.
                  properties:
                    preferredZones:
                      type: array
                      description: The zones in which the leader should be, best first. A member in another zone leads only while no better one is healthy.
                      maxItems: 9
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A value of the node label topology.kubernetes.io/zone.
                        maxLength: 253
                        minLength: 1
                  required:
                    - preferredZones
                auditLog:
                  type: object
                  description: The members' audit log. A change triggers a rolling update.
                  properties:
                    enabled:
                      type: boolean
                      description: Whether each member writes one JSON line to its standard output for each write, login, rejection and administrative request that it receives. Defaults to false.
                      default: false
                    reads:
                      type: boolean
                      description: Whether reads and watches are logged too. Defaults to false.
                    prefixes:
                      type: array
                      description: If set, reads and writes are logged only if they touch a key with one of these prefixes. Logins, leases and administrative requests are always logged.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A key prefix. It is matched literally, and must not contain *.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[^*]*$
                updateStrategy:
                  type: object
                  description: How changes to the member Pods are rolled out.
                  default: {}
                  properties:
                    type:
                      type: string
                      enum:
                        - RollingMember
                        - OnDelete
                      description: "RollingMember (the default) performs a rolling update: it restarts one member at a time, the leader last. OnDelete updates a member only when you delete its Pod."
                      default: RollingMember
                healing:
                  type: object
                  description: Automatic replacement of failed members.
                  default: {}
                  properties:
                    replaceAfterSeconds:
                      type: integer
                      format: int32
                      description: Time that a member may be unreachable, or keep crashing without a known exit reason, before the operator replaces it, in seconds. Time without a quorum, or while paused, does not count. Defaults to 900 (15 minutes).
                      default: 900
                      minimum: 10
                      maximum: 86400
                    maintenanceSeconds:
                      type: integer
                      format: int32
                      description: Time that a member may be down before the operator replaces it if its Pod cannot be scheduled because its node was drained, in seconds. If replaceAfterSeconds is larger, that value applies. Defaults to 14400 (4 hours).
                      default: 14400
                      minimum: 10
                      maximum: 604800
                    maxReplacementsPerHour:
                      type: integer
                      format: int32
                      description: Maximum number of automatic member replacements per hour. Further replacements wait, so that a bad image cannot destroy the cluster. 0 disables automatic replacement. Deleting an EtcdLikeMember or its PVC replaces a running member regardless of this limit, and does not count. Defaults to 2.
                      default: 2
                      minimum: 0
                      maximum: 20
                maintenance:
                  type: object
                  description: Maintenance that the operator performs automatically.
                  default: {}
                  properties:
                    defrag:
                      type: object
                      description: Automatic defragmentation. The operator creates an EtcdLikeDefrag whenever a member reaches freeSpaceAbove or quotaUsageAbove. Set at least one of the two. If defrag is unset, members are not defragmented automatically.
                      x-kubernetes-validations:
                        - rule: has(self.freeSpaceAbove) || has(self.quotaUsageAbove)
                          message: at least one of freeSpaceAbove and quotaUsageAbove must be set
                      properties:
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
                        minIntervalSeconds:
                          type: integer
                          format: int32
                          description: Minimum time between the last defragmentation of a member and the next automatic run, in seconds. Defaults to 3600 (1 hour).
                          default: 3600
                          minimum: 600
                          maximum: 2592000
                monitoring:
                  type: object
                  description: Scraping of the members' metrics, which each Pod serves on port 2381.
                  default: {}
                  properties:
                    scrape:
                      type: string
                      enum:
                        - PodMonitor
                        - Annotations
                        - None
                      description: "How Prometheus discovers the members. PodMonitor (the default): through the chart's PodMonitor, if that is enabled. Annotations: through prometheus.io annotations on the Pods. None: members are not scraped. Changing it triggers a rolling update."
                      default: PodMonitor
                backup:
                  type: object
                  description: Backups that belong to the cluster. For snapshots, see EtcdLikeSnapshotSchedule.
                  properties:
                    continuous:
                      type: object
                      description: Archives every committed write, for point-in-time recovery. Changing it restarts no member.
                      x-kubernetes-validations:
                        - rule: "!has(self.rehearsal) || !has(self.encryption) || has(self.encryption.identitySecretRef)"
                          message: the rehearsal of an encrypted archive needs encryption.identitySecretRef
                      properties:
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
                        window:
                          type: string
                          description: Recovery window. Data that no restore inside the window needs is deleted. It is a number of minutes, hours or days, such as 90m, 12h or 7d. Defaults to 7d.
                          default: 7d
                          maxLength: 5
                          pattern: ^[1-9][0-9]{0,3}[mhd]$
                        baseInterval:
                          type: string
                          description: Time between two base snapshots. It is a number of minutes, hours or days, such as 90m, 12h or 7d. Defaults to 24h.
                          default: 24h
                          maxLength: 5
                          pattern: ^[1-9][0-9]{0,3}[mhd]$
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
                        rehearsal:
                          type: object
                          description: Restores the archive in a Job on a schedule, and compares the KV hash with that of the running cluster. The result is in status.archive.rehearsal.
                          properties:
                            schedule:
                              type: string
                              description: "Schedule in cron format, with five fields: minute, hour, day of month, month and day of week. For example, 0 3 * * * runs every day at 03:00."
                              maxLength: 128
                              minLength: 9
                              pattern: ^(\S+\s+){4}\S+$
                            timeZone:
                              type: string
                              description: IANA time zone in which the schedule is evaluated, such as Europe/Berlin. Defaults to Etc/UTC.
                              default: Etc/UTC
                              maxLength: 64
                              minLength: 1
                              pattern: ^[A-Za-z][A-Za-z0-9_+/-]*$
                          required:
                            - schedule
                      required:
                        - destination
                bootstrap:
                  type: object
                  description: "Initial data of the cluster. Set exactly one of adoptFrom, migrateFrom and restoreFrom. If bootstrap is unset, the cluster starts empty. Immutable once the cluster is formed, except for the fields of migrateFrom. It can be removed after a completed migration. A restoreFrom with ifNoBackup: StartEmpty can be added, changed or removed, and affects only a cluster that is created again."
                  x-kubernetes-validations:
                    - rule: "[has(self.adoptFrom), has(self.migrateFrom), has(self.restoreFrom)].filter(given, given).size() == 1"
                      message: exactly one of adoptFrom, migrateFrom and restoreFrom must be set
                  properties:
                    adoptFrom:
                      type: object
                      description: Adopts the PVCs that a deleted cluster with the same name left behind, and starts members on them.
                      properties:
                        clusterId:
                          type: string
                          description: ID of the deleted cluster, in hexadecimal, as shown in its status.clusterId and in the annotation etcdlike.io/cluster-id of its PVCs.
                          maxLength: 16
                          minLength: 1
                          pattern: ^[0-9a-f]+$
                      required:
                        - clusterId
                    migrateFrom:
                      type: object
                      description: Takes over a running etcd 3.5, 3.6 or 3.7 cluster (the source) without downtime. New members join it, and its members leave after you confirm. A verified snapshot is stored in snapshotTo before the first change.
                      properties:
                        endpoints:
                          type: array
                          description: Client URLs of the source. One is enough if the operator can also reach the client URLs that the members advertise.
                          x-kubernetes-validations:
                            - rule: size(self) > 0
                              message: endpoints must not be empty
                          maxItems: 9
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: A client URL, such as http://etcd.apps.svc:2379.
                            maxLength: 300
                            pattern: ^https?://([A-Za-z0-9][-A-Za-z0-9.]*|\[[0-9a-fA-F:.]+\]):[0-9]{1,5}$
                        credentialsSecretRef:
                          type: object
                          description: Secret in the same namespace with the credentials of a user that has the root role in the source. The operator copies them into the Secret NAME-root-copy, and keeps using that copy after the migration.
                          properties:
                            name:
                              type: string
                              description: Name of the Secret.
                              maxLength: 253
                              minLength: 1
                            passwordKey:
                              type: string
                              description: Key that holds the password of root, such as etcd-root-password, for a Secret that does not have the keys username and password. It must start with etcd.
                              maxLength: 253
                              pattern: ^etcd[-._a-zA-Z0-9]*$
                          required:
                            - name
                        tls:
                          type: object
                          description: TLS for the operator's connections to the source's client port. Required for https endpoints.
                          properties:
                            mode:
                              type: string
                              enum:
                                - Server
                                - Mutual
                              description: "Server (the default): the operator only verifies the source's certificates. Mutual: it also presents a client certificate."
                              default: Server
                            secretName:
                              type: string
                              description: Name of a Secret in the same namespace with the key ca.crt, plus tls.crt and tls.key for mode Mutual.
                              maxLength: 253
                              minLength: 1
                          required:
                            - secretName
                        peerTls:
                          type: object
                          description: TLS between the source's members and the new members. Leave it unset if the source's peer URLs use http. Immutable once a member has been added.
                          x-kubernetes-validations:
                            - rule: (self.source == 'Secret') == has(self.secretName)
                              message: secretName must be set when source is Secret, and only then
                          properties:
                            source:
                              type: string
                              enum:
                                - SelfSigned
                                - Secret
                              description: "SelfSigned: the source runs with --peer-auto-tls. Secret: the source has its own CA, and the new members present the certificate in secretName to it."
                            secretName:
                              type: string
                              description: Name of a Secret in the same namespace with the keys tls.crt, tls.key and ca.crt. The certificate must be signed by the source's peer CA, and be valid for *.NAME-peer.NAMESPACE.svc with and without the cluster domain.
                              maxLength: 253
                              minLength: 1
                          required:
                            - source
                        clusterDomain:
                          type: string
                          description: Domain of the Kubernetes cluster, such as cluster.local. Set it if the source runs outside Kubernetes, so that the new members' peer URLs are fully qualified. Immutable once a member has been added.
                          maxLength: 100
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        snapshotTo:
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
                        takeOver:
                          type: object
                          description: Objects in the same namespace that the operator may change once goal is Complete. It changes no other object of the source.
                          properties:
                            statefulSet:
                              type: string
                              description: Name of the source's StatefulSet. The operator scales it down as its members leave. It never deletes the StatefulSet or its PVCs.
                              maxLength: 63
                              pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                            services:
                              type: array
                              description: Names of the source's Services that the operator points to the new members and then owns. Each must also be listed in spec.services.aliases.
                              maxItems: 8
                              x-kubernetes-list-type: atomic
                              items:
                                type: string
                                description: Name of a Service.
                                maxLength: 63
                                pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                        goal:
                          type: string
                          enum:
                            - Check
                            - Join
                            - Complete
                            - Abort
                          description: "How far the migration goes. Check: a dry run that only reports in status.migration. Join (the default): take a snapshot, add the new members and pause. Complete: remove the source's members, which cannot be undone. Abort: remove the new members again."
                          default: Join
                      required:
                        - endpoints
                        - snapshotTo
                    restoreFrom:
                      type: object
                      description: Restores the first member from a snapshot or a continuous archive. Set exactly one of snapshotRef, source, latest and archive.
                      x-kubernetes-validations:
                        - rule: "[has(self.snapshotRef), has(self.source), has(self.latest), has(self.archive)].filter(given, given).size() == 1"
                          message: exactly one of snapshotRef, source, latest and archive must be set
                        - rule: has(self.archive) || !(has(self.toTime) || has(self.toRevision) || has(self.timeline))
                          message: toTime, toRevision and timeline need archive
                        - rule: "!has(self.toTime) || !has(self.toRevision)"
                          message: toTime and toRevision exclude each other
                        - rule: "!has(self.ifNoBackup) || self.ifNoBackup == 'Wait' || has(self.latest) || has(self.archive)"
                          message: "ifNoBackup: StartEmpty needs latest or archive"
                        - rule: "!has(self.ifNoBackup) || self.ifNoBackup == 'Wait' || !(has(self.toTime) || has(self.toRevision) || has(self.timeline) || (has(self.archive) && has(self.archive.cluster)) || (has(self.latest) && (has(self.latest.cluster) || has(self.latest.before))))"
                          message: "ifNoBackup: StartEmpty restores the cluster's own newest backup, so it excludes cluster, before, toTime, toRevision and timeline: remove ifNoBackup for this restore, and change the manifest back when the cluster is Ready"
                      properties:
                        snapshotRef:
                          type: object
                          description: Restores an EtcdLikeSnapshot. The snapshot must have completed and must not have failed verification.
                          properties:
                            name:
                              type: string
                              description: Name of an EtcdLikeSnapshot in the same namespace.
                              maxLength: 253
                              minLength: 1
                          required:
                            - name
                        source:
                          type: object
                          description: Restores a snapshot file written by etcdlike or etcd. Set exactly one of s3, azure, gcs and pvc.
                          x-kubernetes-validations:
                            - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                              message: exactly one of s3, azure, gcs and pvc must be set
                          properties:
                            s3:
                              type: object
                              description: A snapshot file in S3-compatible object storage.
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
                                key:
                                  type: string
                                  description: Key of the snapshot object in the bucket.
                                  maxLength: 1024
                                  minLength: 1
                              required:
                                - bucket
                                - key
                            azure:
                              type: object
                              description: A snapshot file in Azure Blob Storage.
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
                                key:
                                  type: string
                                  description: Name of the snapshot's blob in the container.
                                  maxLength: 1024
                                  minLength: 1
                              required:
                                - account
                                - container
                                - key
                            gcs:
                              type: object
                              description: A snapshot file in Google Cloud Storage.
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
                                key:
                                  type: string
                                  description: Name of the snapshot object in the bucket.
                                  maxLength: 1024
                                  minLength: 1
                              required:
                                - bucket
                                - key
                            pvc:
                              type: object
                              description: A snapshot file on a PersistentVolumeClaim.
                              properties:
                                claimName:
                                  type: string
                                  description: Name of a PersistentVolumeClaim in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                path:
                                  type: string
                                  description: Path of the snapshot file, relative to the root of the volume.
                                  maxLength: 512
                                  minLength: 1
                                  pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]*(/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$
                              required:
                                - claimName
                                - path
                            sha256:
                              type: string
                              description: Expected SHA-256 of the file, in hexadecimal. If unset, only the checksum embedded in the file is verified.
                              maxLength: 64
                              pattern: ^[0-9a-f]{64}$
                        latest:
                          type: object
                          description: Restores the newest verified snapshot in a destination. Set s3, azure, gcs or pvc as in the schedule that took the snapshots.
                          x-kubernetes-validations:
                            - rule: "[has(self.s3), has(self.azure), has(self.gcs), has(self.pvc)].exists_one(isSet, isSet)"
                              message: exactly one of s3, azure, gcs and pvc must be set
                            - rule: "!has(self.timeline) || !has(self.history)"
                              message: timeline and history exclude each other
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
                            cluster:
                              type: string
                              description: The cluster that the snapshots were taken from, as NAMESPACE/NAME, or as NAME for any namespace. Defaults to the namespace and name of the cluster that is being restored.
                              maxLength: 107
                              pattern: ^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$
                            before:
                              type: string
                              format: date-time
                              description: If set, only snapshots taken before this time (RFC 3339) are considered.
                            history:
                              type: string
                              description: Another name for latest.timeline.
                              maxLength: 16
                              pattern: ^[0-9a-f]+$
                            timeline:
                              type: string
                              description: Restores this timeline, or the one that has replaced it. It is required only if several timelines may hold the newest data, which the error then lists.
                              maxLength: 16
                              pattern: ^[0-9a-f]+$
                        archive:
                          type: object
                          description: Restores from a continuous archive. Set s3, azure, gcs or pvc as in spec.backup.continuous.destination of the archived cluster. Without toTime and toRevision, the latest state is restored.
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
                            cluster:
                              type: string
                              description: The cluster that was archived, as NAME or NAMESPACE/NAME. Defaults to the cluster that is being restored.
                              maxLength: 107
                              pattern: ^([a-z0-9][-a-z0-9]*/)?[a-z][-a-z0-9]*$
                        toTime:
                          type: string
                          format: date-time
                          description: Restores the state at this time (RFC 3339) from a continuous archive.
                        toRevision:
                          type: integer
                          format: int64
                          description: Restores the state right after this revision from a continuous archive.
                          minimum: 1
                          maximum: 999999999999999
                        timeline:
                          type: integer
                          format: int32
                          description: The timeline to restore. It is required only if several timelines have the target.
                          minimum: 1
                        identitySecretRef:
                          type: object
                          description: Private key for an encrypted snapshot or archive. Defaults to encryption.identitySecretRef of the EtcdLikeSnapshot or of the cluster's spec.backup.continuous.
                          properties:
                            name:
                              type: string
                              description: Name of a Secret in the same namespace. Its key named identity holds an age identity file.
                              maxLength: 253
                              minLength: 1
                          required:
                            - name
                        ifNoBackup:
                          type: string
                          enum:
                            - Wait
                            - StartEmpty
                          description: "What happens if the location of latest or archive holds no backup. Wait (the default): the cluster waits for one. StartEmpty: it starts without data, but only if the location can be listed and is empty. StartEmpty uses only backups of the cluster's own namespace and name, and only the newest."
                        maxAgeSeconds:
                          type: integer
                          format: int32
                          description: Maximum age of the backup, in seconds. If it is older, nothing is restored, and the cluster waits until this field is raised or removed. If unset, there is no limit. Requires spec.version 0.7.0 or later.
                          minimum: 1
                          maximum: 315360000
                        bumpRevision:
                          type: integer
                          format: int64
                          description: 0 keeps the revision of the backup. Otherwise the restored cluster starts at a revision that grows with the time of the restore, and all earlier revisions are marked as compacted, so that watchers do not mistake the restored timeline for the old one. If the backup or status.revisionCeiling is already above that revision, this number is added to it. Defaults to 1000000000.
                          default: 1000000000
                          minimum: 0
                          maximum: 1000000000000
                membershipProtection:
                  type: boolean
                  description: Whether members reject additions, removals and promotions that do not come from the operator. If unset, status.membershipProtection applies. Changing it triggers a rolling update.
                restartedAt:
                  type: string
                  description: Set this to a new value, usually the current time, to trigger a rolling restart of the members.
                  maxLength: 253
                fencedMembers:
                  type: array
                  description: Names of members to fence. A fenced member is stopped and keeps its PVC. It still counts as a voter and is not replaced. The operator only fences as many members as the quorum can tolerate. Remove a name to start that member again.
                  maxItems: 9
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a member.
                    maxLength: 253
                paused:
                  type: boolean
                  description: If true, the operator keeps updating the status but makes no changes to the cluster. Defaults to false.
                  default: false
                progressDeadlineSeconds:
                  type: integer
                  format: int32
                  description: Time that one operation may take before it is reported as stuck, in seconds. A new member that has not joined this long after it got a node is removed again, up to three times in a row. Defaults to 600 (10 minutes). The limit grows in proportion for a database above 8 GiB.
                  default: 600
                  minimum: 30
                  maximum: 86400
            status:
              type: object
              description: Observed state of the cluster.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation that this status is based on.
                  minimum: 0
                replicas:
                  type: integer
                  format: int32
                  description: Current number of members.
                  minimum: 0
                readyReplicas:
                  type: integer
                  format: int32
                  description: Number of healthy members.
                  minimum: 0
                updatedReplicas:
                  type: integer
                  format: int32
                  description: Number of members whose Pod matches the current spec.
                  minimum: 0
                votingMembers:
                  type: integer
                  format: int32
                  description: Number of voting members in the cluster's member list.
                  minimum: 0
                learners:
                  type: integer
                  format: int32
                  description: Number of learners in the cluster's member list.
                  minimum: 0
                quorum:
                  type: string
                  description: "Quorum summary in the form H/N (+T): H voters are healthy, N are needed for quorum, and T more may fail."
                  maxLength: 32
                selector:
                  type: string
                  description: Label selector of the member Pods, for the scale subresource.
                  maxLength: 512
                clusterId:
                  type: string
                  description: Cluster ID, in hexadecimal. Once it is set, the operator never starts a member as a new cluster.
                  maxLength: 16
                  pattern: ^[0-9a-f]*$
                stage:
                  type: string
                  enum:
                    - Forming
                    - Running
                    - Hibernated
                    - Restarting
                  description: "Whether the members are expected to serve. Restarting: the operator has stopped the members that the quorum needs, and not all have served since."
                lineage:
                  type: array
                  description: The cluster ID, which identifies its timeline, followed by the IDs of the clusters that its data was restored from.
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
                clusterToken:
                  type: string
                  description: The initial cluster token (--initial-cluster-token).
                  maxLength: 253
                operator:
                  type: string
                  description: The operator that manages this cluster, as NAMESPACE/NAME of its leader election Lease. Other operators ignore the cluster as long as lastProbeTime keeps advancing.
                  maxLength: 253
                quotaBackendBytes:
                  type: integer
                  format: int64
                  description: Storage quota of each member, in bytes, derived from the volume size. It applies if spec.options.quotaBackendBytes is unset.
                  minimum: 0
                storageSize:
                  type: string
                  description: Size of the largest provisioned volume, in bytes. spec.storage.size cannot be set below it.
                  maxLength: 20
                  pattern: ^[0-9]+$
                accessFrom:
                  type: string
                  enum:
                    - OwnNamespace
                  description: Which clients may connect if spec.access is unset. It is missing on clusters that were open to all clients before spec.access existed.
                createdByRelease:
                  type: string
                  description: The operator release whose defaults the cluster got when it was created, such as that of spec.options.compactNearQuota. It is missing on clusters that were created before 0.3.0.
                  maxLength: 253
                membershipProtection:
                  type: boolean
                  description: The default of spec.membershipProtection. It is true, except on clusters that were created before that field existed.
                aliases:
                  type: array
                  description: Addresses of the Services of spec.services.aliases. A deleted one gets them again.
                  maxItems: 8
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: A Service as it was last seen.
                    properties:
                      name:
                        type: string
                        description: Name of the Service.
                        maxLength: 253
                      type:
                        type: string
                        description: Type of the Service.
                        maxLength: 253
                      clusterIPs:
                        type: array
                        description: Its cluster IPs.
                        maxItems: 2
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                          description: An IP address, or None.
                          maxLength: 253
                      portName:
                        type: string
                        description: Name of its port.
                        maxLength: 253
                      nodePort:
                        type: integer
                        format: int32
                        description: Its node port.
                        minimum: 0
                    required:
                      - name
                      - type
                      - clusterIPs
                leader:
                  type: string
                  description: Name of the member that is the Raft leader.
                  maxLength: 253
                currentVersion:
                  type: string
                  description: The lowest etcd version that a member is compatible with.
                  maxLength: 253
                currentRelease:
                  type: string
                  description: The lowest etcdlike release that a member runs.
                  maxLength: 253
                settledVersion:
                  type: string
                  description: The last spec.version that all members ran. If a later upgrade fails, spec.version can be set back to it.
                  maxLength: 253
                lastProbeTime:
                  type: string
                  format: date-time
                  description: Time when the operator last probed the members.
                incarnations:
                  type: integer
                  format: int64
                  description: Number of member names that the operator has assigned so far.
                  minimum: 0
                members:
                  type: array
                  description: Status of each member.
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: Last observed state of one member.
                    properties:
                      name:
                        type: string
                        description: Name of the member, which is also the name of its EtcdLikeMember and its Pod.
                        maxLength: 253
                      id:
                        type: string
                        description: Member ID, in hexadecimal.
                        maxLength: 16
                        pattern: ^[0-9a-f]*$
                      nodeName:
                        type: string
                        description: Name of the node that the member's Pod is scheduled on, or was scheduled on last. Unset once a fenced member has stopped.
                        maxLength: 253
                      role:
                        type: string
                        enum:
                          - Leader
                          - Follower
                          - Learner
                        description: Raft role of the member.
                      standing:
                        type: string
                        enum:
                          - Voter
                          - Learner
                          - Damaged
                          - Removed
                        description: Whether the member can vote, as far as it was last known. Unlike the role, it is kept while the cluster has no quorum, and then decides which member gets a Pod if not all Pods fit.
                      health:
                        type: string
                        enum:
                          - Healthy
                          - Starting
                          - Unreachable
                          - Lagging
                          - Failed
                          - Stopped
                          - Fenced
                          - LoginRefused
                        description: "Health of the member. Healthy: it serves linearizable reads. Lagging: it serves only serializable (local) reads. Failed: it exited for a reason that a restart does not fix. LoginRefused: it responds, but rejects the operator's login."
                      reason:
                        type: string
                        description: Why the member is not healthy.
                        maxLength: 256
                      cause:
                        type: string
                        description: Why the member is not healthy, as a code such as NoPod, CutOff or DISK_FULL.
                        maxLength: 64
                      since:
                        type: string
                        format: date-time
                        description: Time when the member last changed between healthy and unhealthy. For an unhealthy member, it moves forward by the length of a hibernation, an outage or a pause.
                      version:
                        type: string
                        description: The etcd version that the member is compatible with.
                        maxLength: 253
                      release:
                        type: string
                        description: The etcdlike release that the member runs, or ran last.
                        maxLength: 253
                      dbSizeBytes:
                        type: integer
                        format: int64
                        description: Size of the member's database, in bytes.
                        minimum: 0
                      dbInUseBytes:
                        type: integer
                        format: int64
                        description: Part of the member's database that is in use, in bytes.
                        minimum: 0
                      raftIndex:
                        type: integer
                        format: int64
                        description: Raft commit index of the member. It is approximate while the cluster has quorum, and exact otherwise.
                        minimum: 0
                      revision:
                        type: integer
                        format: int64
                        description: A revision that the member has reached. It is only updated after large changes.
                        minimum: 0
                      lastLogTerm:
                        type: integer
                        format: int64
                        description: Term of the last entry in the member's Raft log. Reported while the cluster has no quorum.
                        minimum: 0
                      lastLogIndex:
                        type: integer
                        format: int64
                        description: Index of the last entry in the member's Raft log. Reported while the cluster has no quorum.
                        minimum: 0
                      seenAt:
                        type: string
                        format: date-time
                        description: Time when the member reported its database sizes and Raft index.
                      alarms:
                        type: array
                        description: Active alarms of the member.
                        maxItems: 4
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                          description: Name of an etcd alarm, such as NOSPACE or CORRUPT.
                          maxLength: 253
                    required:
                      - name
                      - health
                      - since
                certificates:
                  type: array
                  description: Status of the certificates in use, with one entry each for peer and client TLS.
                  maxItems: 2
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - plane
                  items:
                    type: object
                    description: Status of the peer or the client certificates.
                    properties:
                      plane:
                        type: string
                        enum:
                          - Peer
                          - Client
                        description: "Traffic that the certificates protect: Peer (between members) or Client (between clients and members)."
                      source:
                        type: string
                        enum:
                          - Auto
                          - Secret
                        description: "Source of the certificates: the operator (Auto) or a Secret that you provide (Secret)."
                      expiresAt:
                        type: string
                        format: date-time
                        description: Earliest expiry time of the certificates.
                      authorityExpiresAt:
                        type: string
                        format: date-time
                        description: Expiry time of the CA, for source Auto.
                      authorityPhase:
                        type: string
                        enum:
                          - Steady
                          - Introducing
                          - Retiring
                        description: "Phase of the CA rotation. Steady: no rotation is in progress. Introducing: the new CA is being distributed and does not sign yet. Retiring: the new CA signs, and the old one is still trusted."
                      phaseSince:
                        type: string
                        format: date-time
                        description: Time when the current phase started, during a CA rotation.
                      trust:
                        type: object
                        description: Record of the CAs that the operator has created or that you have named, for source Auto.
                        properties:
                          revision:
                            type: integer
                            format: int32
                            description: Counts the changes of this record, to identify its newest copy.
                            minimum: 1
                          trusted:
                            type: array
                            description: CAs that the members trust.
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: SHA-256 fingerprint of a CA certificate.
                              maxLength: 64
                          pending:
                            type: array
                            description: Trusted CAs that clients may not have loaded yet.
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: SHA-256 fingerprint of a CA certificate.
                              maxLength: 64
                          unconfirmed:
                            type: array
                            description: Trusted CAs that were in use before the operator kept this record, and that it may not have created.
                            maxItems: 8
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: SHA-256 fingerprint of a CA certificate.
                              maxLength: 64
                          former:
                            type: array
                            description: CAs that are being retired or were trusted earlier. A backup of their Secret can be restored.
                            maxItems: 16
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: SHA-256 fingerprint of a CA certificate.
                              maxLength: 64
                        required:
                          - revision
                          - trusted
                          - pending
                          - unconfirmed
                          - former
                      message:
                        type: string
                        description: The current problem with the certificates, or what the CA rotation is waiting for.
                        maxLength: 1024
                    required:
                      - plane
                      - source
                accounts:
                  type: object
                  description: Users and roles that the operator created in the cluster. It does not change or delete any others.
                  properties:
                    clusterId:
                      type: string
                      description: ID of the cluster that holds these users and roles, in hexadecimal.
                      maxLength: 16
                      pattern: ^[0-9a-f]*$
                    users:
                      type: array
                      description: Users that the operator created.
                      maxItems: 1000
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: A user that the operator manages.
                        properties:
                          name:
                            type: string
                            description: Name of the user.
                            maxLength: 253
                          object:
                            type: string
                            description: UID of the EtcdLikeUser that declares the user.
                            maxLength: 64
                          password:
                            type: string
                            description: UID and version of the Secret that the user's current password came from.
                            maxLength: 128
                          secret:
                            type: string
                            description: Name of the user's password Secret. Unset if the operator created the Secret.
                            maxLength: 253
                        required:
                          - name
                    roles:
                      type: array
                      description: Roles that the operator created.
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of a role.
                        maxLength: 253
                  required:
                    - clusterId
                    - users
                    - roles
                operation:
                  type: object
                  description: The operation in progress. The operator runs one operation at a time, and records it here before its first step.
                  properties:
                    type:
                      type: string
                      enum:
                        - Bootstrap
                        - Add
                        - Replace
                        - Remove
                        - Update
                        - Defragment
                        - Adopt
                        - Restore
                        - Fence
                      description: Type of the operation.
                    phase:
                      type: string
                      description: Phase of a Bootstrap, Replace or Restore. The operator derives it anew for every step.
                      maxLength: 64
                    member:
                      type: string
                      description: Name of the member that the operation acts on.
                      maxLength: 253
                    replacement:
                      type: string
                      description: Name of the new member, if the operation replaces one.
                      maxLength: 253
                    runUid:
                      type: string
                      description: UID of the EtcdLikeRestore that the operation belongs to.
                      maxLength: 253
                    run:
                      type: string
                      description: Name of the EtcdLikeDefrag or EtcdLikeRestore that the operation belongs to.
                      maxLength: 253
                    runCreatedAt:
                      type: string
                      format: date-time
                      description: Creation time of the EtcdLikeRestore that the operation belongs to.
                    isPreparing:
                      type: boolean
                      description: True until a restore stops the existing members, or a bootstrap creates its first Pod.
                    clusterId:
                      type: string
                      description: ID of the deleted cluster whose PVCs are being adopted.
                      maxLength: 16
                      pattern: ^[0-9a-f]*$
                    survivor:
                      type: string
                      description: Name of the surviving member whose data is being restored.
                      maxLength: 253
                    isLossless:
                      type: boolean
                      description: True if the survivor served with a quorum when it was chosen. The restore then keeps every acknowledged write, or is rejected.
                    isSecured:
                      type: boolean
                      description: True once the survivor has every acknowledged write, and no write can commit without it.
                    startedAt:
                      type: string
                      format: date-time
                      description: Time when the operation was recorded, before its first step. It moves forward by the length of a hibernation, an outage or a pause that interrupts a change of members.
                    holder:
                      type: string
                      description: Identity of the operator instance that recorded the operation.
                      maxLength: 253
                    order:
                      type: string
                      enum:
                        - LearnerFirst
                        - RemoveFirst
                      description: "Order of a replacement. LearnerFirst: the new member joins before the old one is removed, if it fits. RemoveFirst: the members reject a learner until the failed member is removed."
                    makesRoom:
                      type: boolean
                      description: True while the old member's Pod is stopped, so that its successor's Pod fits.
                    isAbandoned:
                      type: boolean
                      description: True if the operation was abandoned and the joining member is being removed again.
                    reason:
                      type: string
                      description: Why the operation was started.
                      maxLength: 256
                    message:
                      type: string
                      description: What the operation is waiting for.
                      maxLength: 1024
                  required:
                    - type
                    - member
                    - startedAt
                    - holder
                    - reason
                migration:
                  type: object
                  description: Progress of spec.bootstrap.migrateFrom.
                  properties:
                    phase:
                      type: string
                      enum:
                        - Checking
                        - Checked
                        - Snapshotting
                        - Joining
                        - Paused
                        - Removing
                        - Securing
                        - Completed
                        - Aborting
                        - Aborted
                      description: "Checking: not all checks have passed. Checked: the dry run passed. Snapshotting, Joining: the snapshot is taken, then the new members join. Paused: waiting for goal Complete. Removing: the source's members leave. Securing: peer traffic moves to spec.tls.peer. Completed. Aborting, Aborted: the new members leave."
                    since:
                      type: string
                      format: date-time
                      description: Time when the current phase started.
                    checks:
                      type: array
                      description: Results of the checks. All but Hashes precede the first change.
                      maxItems: 16
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: Result of one check.
                        properties:
                          name:
                            type: string
                            enum:
                              - Connection
                              - Versions
                              - Health
                              - Alarms
                              - Size
                              - FaultTolerance
                              - Authentication
                              - HandOver
                              - UpgradeHook
                              - Peers
                              - Hashes
                            description: Name of the check.
                          passed:
                            type: boolean
                            description: Whether the check passed.
                          message:
                            type: string
                            description: What the check found.
                            maxLength: 1024
                        required:
                          - name
                          - passed
                          - message
                    clusterId:
                      type: string
                      description: ID of the source cluster, in hexadecimal.
                      maxLength: 16
                    faultTolerance:
                      type: integer
                      format: int32
                      description: Number of members that the source could lose when the migration started.
                      minimum: 0
                    snapshot:
                      type: string
                      description: Name of the EtcdLikeSnapshot that precedes the first change.
                      maxLength: 253
                    members:
                      type: array
                      description: Members of the source.
                      maxItems: 18
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: One member of the source.
                        properties:
                          name:
                            type: string
                            description: Name of the member.
                            maxLength: 253
                          peerUrls:
                            type: array
                            description: Peer URLs of the member. The new members reject a request to add them again.
                            maxItems: 4
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              description: A peer URL.
                              maxLength: 300
                          clientUrl:
                            type: string
                            description: URL at which the operator reaches the member.
                            maxLength: 300
                          leftAt:
                            type: string
                            format: date-time
                            description: Time when the member was seen to have left the cluster.
                        required:
                          - name
                          - peerUrls
                  required:
                    - phase
                    - since
                secretCopies:
                  type: array
                  description: Copies of the password and the JWT key of a migration's source. The operator and the members use them instead of the Secrets that the spec names.
                  maxItems: 2
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: A Secret that the operator has copied.
                    properties:
                      name:
                        type: string
                        description: Name of the copy.
                        maxLength: 253
                      missingOriginal:
                        type: string
                        description: Name of the original, if it no longer exists.
                        maxLength: 253
                    required:
                      - name
                lastRestore:
                  type: object
                  description: The last in-place restore, whether it completed or was rejected.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeRestore.
                      maxLength: 253
                    uid:
                      type: string
                      description: UID of the EtcdLikeRestore.
                      maxLength: 253
                    completedAt:
                      type: string
                      format: date-time
                      description: Time when the restore finished.
                    createdAt:
                      type: string
                      format: date-time
                      description: Creation time of the last EtcdLikeRestore that was performed. Restores created before it no longer run.
                    refusal:
                      type: string
                      description: Why the restore was rejected, if it was.
                      maxLength: 4096
                    warning:
                      type: string
                      description: Which writes a restore from a survivor may have lost.
                      maxLength: 1024
                  required:
                    - name
                    - uid
                    - completedAt
                rolledBackAt:
                  type: string
                  format: date-time
                  description: Time when the last abandoned restore was rolled back.
                restored:
                  type: array
                  description: Restores that have been performed. The operator never runs one of them again.
                  maxItems: 1000
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Hash of the name and source of an EtcdLikeRestore.
                    maxLength: 16
                revisionCeiling:
                  type: integer
                  format: int64
                  description: A revision above all that the cluster is known to have had, on any timeline. It never decreases, and an in-place restore never starts below it.
                  minimum: 0
                restoredFrom:
                  type: string
                  description: The snapshot file that spec.bootstrap.restoreFrom.latest selected.
                  maxLength: 2048
                restoredData:
                  type: object
                  description: The data that the cluster was last restored to, at its bootstrap or in place.
                  properties:
                    takenAt:
                      type: string
                      format: date-time
                      description: Time of the restored data.
                    revision:
                      type: integer
                      format: int64
                      description: Revision of the restored data, before bumpRevision.
                      minimum: 0
                    totalKeys:
                      type: integer
                      format: int64
                      description: Number of keys in the restored data.
                      minimum: 0
                    missingRecord:
                      type: object
                      description: Set while the storage has no record of the restore.
                      properties:
                        uri:
                          type: string
                          description: URI of the restore's source.
                          maxLength: 2048
                        message:
                          type: string
                          description: Why the record could not be written.
                          maxLength: 1024
                      required:
                        - uri
                        - message
                lastBackup:
                  type: object
                  description: The newest verified snapshot of this cluster's timeline, or else of one that it descends from.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeSnapshot.
                      maxLength: 253
                    takenAt:
                      type: string
                      format: date-time
                      description: Time when the snapshot was started.
                    uri:
                      type: string
                      description: URI of the snapshot file.
                      maxLength: 2048
                    revision:
                      type: integer
                      format: int64
                      description: Revision of the snapshot.
                      minimum: 0
                  required:
                    - name
                    - takenAt
                    - uri
                    - revision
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
                archive:
                  type: object
                  description: State of the continuous archive, if spec.backup.continuous is set.
                  properties:
                    uri:
                      type: string
                      description: URI of the archive.
                      maxLength: 2048
                    enabledAt:
                      type: string
                      format: date-time
                      description: Time when the operator began to archive to this URI.
                    timeline:
                      type: integer
                      format: int64
                      description: The timeline that is being written. Each restore starts a new one.
                      minimum: 0
                    firstRecoverableTime:
                      type: string
                      format: date-time
                      description: The earliest time that can be restored.
                    firstRecoverableRevision:
                      type: integer
                      format: int64
                      description: The revision at firstRecoverableTime.
                      minimum: 0
                    lastRecoverableTime:
                      type: string
                      format: date-time
                      description: The latest time that can be restored.
                    lastRecoverableRevision:
                      type: integer
                      format: int64
                      description: The latest revision that can be restored.
                      minimum: 0
                    archivedUntil:
                      type: string
                      format: date-time
                      description: Every write that was committed before this time is in the archive.
                    lastGapAt:
                      type: string
                      format: date-time
                      description: Time when the archiver last found that entries were missing.
                    isRestorable:
                      type: boolean
                      description: Whether the latest archived state can be restored. Unset while no archiver reports.
                    damage:
                      type: array
                      description: Some of the files inside the window that are missing or damaged.
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: A file.
                        maxLength: 1024
                    lastDamageAt:
                      type: string
                      format: date-time
                      description: Time when the archiver last found a missing or damaged file.
                    keyProblem:
                      type: string
                      description: Why the key in encryption.identitySecretRef cannot decrypt the archive.
                      maxLength: 1024
                    ranges:
                      type: array
                      description: The newest ranges, oldest first. Two ranges of one timeline have a gap between them.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A part of a timeline without gaps.
                        properties:
                          timeline:
                            type: integer
                            format: int64
                            description: The timeline that the range belongs to.
                            minimum: 0
                          clusterId:
                            type: string
                            description: ID of the cluster that was archived, in hexadecimal.
                            maxLength: 16
                            pattern: ^[0-9a-f]+$
                          parentTimeline:
                            type: integer
                            format: int64
                            description: The timeline that this one was restored from.
                            minimum: 0
                          isReplaced:
                            type: boolean
                            description: False if the timeline may hold the newest data. Archivers of 0.6.0 do not report it.
                          isAbandoned:
                            type: boolean
                            description: True if a later restore has replaced it, without descending from it.
                          first:
                            type: object
                            description: The earliest state that can be restored.
                            properties:
                              time:
                                type: string
                                format: date-time
                                description: Its time.
                              revision:
                                type: integer
                                format: int64
                                description: Its revision.
                                minimum: 0
                            required:
                              - time
                              - revision
                          last:
                            type: object
                            description: The latest state that can be restored.
                            properties:
                              time:
                                type: string
                                format: date-time
                                description: Its time.
                              revision:
                                type: integer
                                format: int64
                                description: Its revision.
                                minimum: 0
                            required:
                              - time
                              - revision
                        required:
                          - timeline
                          - clusterId
                          - first
                          - last
                    clusterId:
                      type: string
                      description: The cluster's ID when it last wrote to this URI, in hexadecimal.
                      maxLength: 16
                      pattern: ^[0-9a-f]+$
                    otherCluster:
                      type: object
                      description: Set while the location belongs to another cluster.
                      properties:
                        lastWriteAt:
                          type: string
                          format: date-time
                          description: Time when the other cluster last wrote to the location.
                        isLive:
                          type: boolean
                          description: True once the operator has seen it write. The location is then never taken over.
                        unchangedSince:
                          type: string
                          format: date-time
                          description: Time since which the operator has seen no write.
                      required:
                        - isLive
                    message:
                      type: string
                      description: Why the archiver is not running, or the failure that it is retrying.
                      maxLength: 1024
                    cause:
                      type: string
                      description: The message as a code. It is ArchiverFailing if the archiver itself reports the failure.
                      maxLength: 64
                    rehearsal:
                      type: object
                      description: The last rehearsal that finished.
                      properties:
                        scheduledAt:
                          type: string
                          format: date-time
                          description: Time when the rehearsal was due.
                        completedAt:
                          type: string
                          format: date-time
                          description: Time when it finished.
                        result:
                          type: string
                          enum:
                            - Succeeded
                            - Failed
                          description: Whether the restored hash equaled the cluster's.
                        message:
                          type: string
                          description: The revision and hash that were compared, or the reason for the failure.
                          maxLength: 1024
                      required:
                        - scheduledAt
                        - completedAt
                        - result
                        - message
                  required:
                    - uri
                    - enabledAt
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
                deliveries:
                  type: array
                  description: The copies of binding Secrets that the operator has created in other namespaces.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: A copy of a binding Secret.
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the copy.
                        maxLength: 253
                      name:
                        type: string
                        description: Name of the copy.
                        maxLength: 253
                      uid:
                        type: string
                        description: UID of the copy, by which the operator recognizes it without its labels.
                        maxLength: 253
                    required:
                      - namespace
                      - name
                      - uid
                plaintextMembers:
                  type: array
                  description: Members that do not serve client TLS yet, although spec.tls.client enables it.
                  maxItems: 20
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a member.
                    maxLength: 253
                compaction:
                  type: object
                  description: The last observed compaction. It is only tracked if spec.options.autoCompaction is unset.
                  properties:
                    revision:
                      type: integer
                      format: int64
                      description: The compacted revision, or 0 if the history has never been compacted.
                      minimum: 0
                    since:
                      type: string
                      format: date-time
                      description: Time when the operator first observed this compacted revision.
                  required:
                    - revision
                    - since
                retryAfter:
                  type: string
                  format: date-time
                  description: The operator adds no member before this time. It is set when a new member fails to join.
                interruptedAt:
                  type: string
                  format: date-time
                  description: Time since which the cluster has been hibernated, paused or without a quorum that the operator sees.
                failedJoins:
                  type: integer
                  format: int32
                  description: Number of new members in a row that failed to join. A change of the spec resets it.
                  minimum: 0
                replacedAt:
                  type: array
                  description: Start times of the automatic member replacements in the last hour, for spec.healing.maxReplacementsPerHour.
                  maxItems: 20
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    format: date-time
                    description: Start time of a member replacement.
                defragmentedAt:
                  type: string
                  format: date-time
                  description: Time when the last defragmentation of a member started.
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
                causes:
                  type: array
                  description: The causes behind the conditions, for programs. A condition's message has the same text.
                  maxItems: 32
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    description: One cause behind a condition.
                    properties:
                      condition:
                        type: string
                        description: Type of the condition that reports the cause.
                        maxLength: 64
                      code:
                        type: string
                        description: The cause, such as QuotaExceeded or MemberNotHealthy.
                        maxLength: 64
                      member:
                        type: string
                        description: Name of the member that the cause concerns.
                        maxLength: 253
                      message:
                        type: string
                        description: What has happened.
                        maxLength: 1024
                      advice:
                        type: string
                        description: What to do about it.
                        maxLength: 1024
                    required:
                      - condition
                      - code
                      - message
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=="Ready")].status
        - name: Members
          type: integer
          jsonPath: .status.readyReplicas
          description: Healthy members
        - name: Desired
          type: integer
          jsonPath: .spec.replicas
        - name: Version
          type: string
          jsonPath: .status.currentVersion
        - name: Leader
          type: string
          jsonPath: .status.leader
        - name: Quorum
          type: string
          jsonPath: .status.quorum
          description: healthy/needed (+tolerance)
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Updated
          type: integer
          jsonPath: .status.updatedReplicas
          priority: 1
        - name: Cluster ID
          type: string
          jsonPath: .status.clusterId
          priority: 1
        - name: Operation
          type: string
          jsonPath: .status.operation.type
          priority: 1
        - name: Release
          type: string
          jsonPath: .status.currentRelease
        - name: Last Backup
          type: date
          jsonPath: .status.lastBackup.takenAt
          priority: 1
        - name: Migration
          type: string
          jsonPath: .status.migration.phase
          priority: 1
