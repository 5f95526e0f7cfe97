# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikeclusters.etcdlike.io
  labels:
    servicebinding.io/provisioned-service: "true"
  annotations:
    etcdlike.io/schema-revision: "13"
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
          description: A cluster of etcdlike members.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 43 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              message: the name is a DNS label of at most 43 characters that begins with a letter
            - rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterId) || (has(self.spec.bootstrap) == has(oldSelf.spec.bootstrap) && (!has(self.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap))"
              message: spec.bootstrap cannot change once the cluster is formed
            - rule: (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || int(self.spec.version.split('.')[0]) == int(oldSelf.spec.version.split('.')[0])
              message: the major version cannot change
              fieldPath: .spec.version
            - rule: (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || int(self.spec.version.split('.')[1]) - int(oldSelf.spec.version.split('.')[1]) in [0, 1] || (has(oldSelf.status) && has(oldSelf.status.settledVersion) && int(self.spec.version.split('.')[1]) - int(oldSelf.status.settledVersion.split('.')[1]) in [0, 1])
              message: the minor version goes up by at most one, and never down
              fieldPath: .spec.version
            - rule: (oldSelf.spec.tls.client.mode == 'None' || (has(oldSelf.status) && has(oldSelf.status.plaintextMembers) && size(oldSelf.status.plaintextMembers) == oldSelf.status.replicas)) || self.spec.tls.client.mode != 'None'
              message: tls.client.mode cannot change to None once members serve TLS
            - rule: (oldSelf.spec.tls.client.mode == 'None' || (has(oldSelf.status) && has(oldSelf.status.plaintextMembers) && size(oldSelf.status.plaintextMembers) == oldSelf.status.replicas)) || (self.spec.tls.client.source == oldSelf.spec.tls.client.source && has(self.spec.tls.client.secretName) == has(oldSelf.spec.tls.client.secretName) && (!has(self.spec.tls.client.secretName) || self.spec.tls.client.secretName == oldSelf.spec.tls.client.secretName))
              message: source and secretName of tls.client cannot change once members serve TLS
            - rule: "string(self.spec.storage.size) == string(oldSelf.spec.storage.size) || (has(oldSelf.status) && !has(oldSelf.status.clusterId)) || !quantity(string(self.spec.storage.size)).isLessThan(quantity(has(oldSelf.status) && has(oldSelf.status.storageSize) ? oldSelf.status.storageSize : string(oldSelf.spec.storage.size)))"
              message: size can grow, and never shrink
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
              description: The cluster as it should be.
              default: {}
              properties:
                replicas:
                  type: integer
                  format: int32
                  description: "Number of members: odd, or 0 to stop all of them and keep their volumes."
                  default: 3
                  x-kubernetes-validations:
                    - rule: self == 0 || self % 2 == 1
                      message: replicas is odd, or 0 to hibernate
                  minimum: 0
                  maximum: 9
                version:
                  type: string
                  description: "Version of the members, x.y.z: the tag of their image."
                  default: 0.2.0
                  maxLength: 32
                  minLength: 5
                  pattern: ^(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})$
                image:
                  type: object
                  description: Where the members' image comes from.
                  default: {}
                  properties:
                    repository:
                      type: string
                      description: Image without tag; the operator's own setting when absent.
                      maxLength: 255
                      minLength: 1
                    digest:
                      type: string
                      description: Takes the place of the tag; version then only says what the image holds.
                      maxLength: 71
                      pattern: ^sha256:[0-9a-f]{64}$
                    pullPolicy:
                      type: string
                      enum:
                        - Always
                        - IfNotPresent
                        - Never
                      description: When nodes pull the image.
                      default: IfNotPresent
                    pullSecrets:
                      type: array
                      description: Secrets of the same namespace that open the registry.
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Name of a Secret.
                        maxLength: 253
                storage:
                  type: object
                  description: Volumes of the members.
                  default: {}
                  properties:
                    size:
                      x-kubernetes-int-or-string: true
                      anyOf:
                        - type: integer
                        - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                      maxLength: 32
                      description: Size of every member's volume. It grows where the storage class allows it.
                      default: 8Gi
                    storageClassName:
                      type: string
                      description: Storage class of the volumes; the default class when absent. Naming another replaces the members one at a time.
                      maxLength: 253
                    accessMode:
                      type: string
                      enum:
                        - ReadWriteOnce
                        - ReadWriteOncePod
                      description: Access mode of volumes made from now on. ReadWriteOncePod lets no two Pods open one, and needs a CSI driver that has it.
                      default: ReadWriteOnce
                    reclaimPolicy:
                      type: string
                      enum:
                        - Retain
                        - Delete
                      description: What becomes of the volume of a member that is removed, or of all of them with the cluster.
                      default: Retain
                template:
                  type: object
                  description: What the members' Pods look like beyond what the operator decides.
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.labels) || self.labels.all(name, !name.startsWith('etcdlike.io/'))"
                      message: labels that begin with etcdlike.io/ are the operator's
                      fieldPath: .labels
                    - rule: "!has(self.annotations) || self.annotations.all(name, !name.startsWith('etcdlike.io/'))"
                      message: annotations that begin with etcdlike.io/ are the operator's
                      fieldPath: .annotations
                    - rule: "!has(self.agentLabels) || self.agentLabels.all(name, !name.startsWith('etcdlike.io/'))"
                      message: labels that begin with etcdlike.io/ are the operator's
                      fieldPath: .agentLabels
                  properties:
                    labels:
                      type: object
                      description: Further labels of the Pods.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: The value.
                        maxLength: 4096
                    annotations:
                      type: object
                      description: Further annotations of the Pods.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: The value.
                        maxLength: 4096
                    resources:
                      type: object
                      description: Processor and memory of a member.
                      properties:
                        requests:
                          type: object
                          description: What is reserved.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: Amount.
                        limits:
                          type: object
                          description: The most it gets.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: Amount.
                    agentResources:
                      type: object
                      description: Processor and memory of the containers that take, verify and restore snapshots; 100m and 256Mi reserved, at most 2 and 1Gi, when absent.
                      properties:
                        requests:
                          type: object
                          description: What is reserved.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: Amount.
                        limits:
                          type: object
                          description: The most it gets.
                          maxProperties: 16
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            anyOf:
                              - type: integer
                              - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?[0-9]+))?$
                            maxLength: 32
                            description: Amount.
                    agentLabels:
                      type: object
                      description: Further labels of the Pods that take, verify and restore snapshots, such as a policy asks for.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: The value.
                        maxLength: 4096
                    agentAnnotations:
                      type: object
                      description: Further annotations of these Pods.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: The value.
                        maxLength: 4096
                    nodeSelector:
                      type: object
                      description: Labels a node needs.
                      maxProperties: 64
                      additionalProperties:
                        type: string
                        description: The value.
                        maxLength: 4096
                    tolerations:
                      type: array
                      description: Taints the Pods stand.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A toleration, as in a Pod.
                        x-kubernetes-preserve-unknown-fields: true
                    affinity:
                      type: object
                      description: Affinity, as in a Pod, beside what spread gives.
                      x-kubernetes-preserve-unknown-fields: true
                    priorityClassName:
                      type: string
                      description: Priority class of the Pods.
                      maxLength: 253
                    pod:
                      type: object
                      description: "Merged into the spec of the Pods as kubectl patch does it: containers, environment, volumes, service account, security context. The operator has to allow it, as it gives more than the right to create a cluster."
                      x-kubernetes-preserve-unknown-fields: true
                    terminationGracePeriodSeconds:
                      type: integer
                      format: int32
                      description: How long a member may take to stop.
                      default: 30
                      minimum: 1
                      maximum: 3600
                spread:
                  type: object
                  description: How members keep away from each other.
                  default: {}
                  properties:
                    mode:
                      type: string
                      enum:
                        - Preferred
                        - Required
                        - None
                      description: Required leaves a member unscheduled rather than doubling up; Preferred does not.
                      default: Preferred
                    topologyKeys:
                      type: array
                      description: Members are spread over the values of each of these.
                      default:
                        - kubernetes.io/hostname
                        - topology.kubernetes.io/zone
                      maxItems: 4
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        description: Label of nodes.
                        maxLength: 317
                        minLength: 1
                services:
                  type: object
                  description: Services of the cluster.
                  default: {}
                  properties:
                    client:
                      type: object
                      description: The Service that clients use; only voting members stand behind it.
                      default: {}
                      properties:
                        type:
                          type: string
                          enum:
                            - ClusterIP
                            - NodePort
                            - LoadBalancer
                          description: Type of the Service NAME-client.
                          default: ClusterIP
                        labels:
                          type: object
                          description: Further labels of the Service.
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            description: The value.
                            maxLength: 4096
                        annotations:
                          type: object
                          description: Annotations of the Service.
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            description: The value.
                            maxLength: 4096
                        ipFamilyPolicy:
                          type: string
                          enum:
                            - SingleStack
                            - PreferDualStack
                            - RequireDualStack
                          description: Address families of the Service, as in a Service.
                        loadBalancerClass:
                          type: string
                          description: Which load balancer, as in a Service.
                          maxLength: 253
                        externalTrafficPolicy:
                          type: string
                          enum:
                            - Cluster
                            - Local
                          description: How outside traffic is led, as in a Service.
                objectLabels:
                  type: object
                  description: "Further labels of what is made for the cluster beside Pods, such as a policy asks for: Services, disruption budget, NetworkPolicy, and volume claims and Secrets from now on."
                  x-kubernetes-validations:
                    - rule: self.all(name, !name.startsWith('etcdlike.io/'))
                      message: labels that begin with etcdlike.io/ are the operator's
                  maxProperties: 64
                  additionalProperties:
                    type: string
                    description: The value.
                    maxLength: 4096
                access:
                  type: object
                  description: Who reaches the port for clients, where the network enforces policies. Without it OwnNamespace, and Anywhere for a Service of another type than ClusterIP and for clusters made before there was this field.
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
                      description: "OwnNamespace: Pods of the cluster's namespace. Listed: those in peers alone. Unmanaged: no NetworkPolicy of the operator counts, only your own."
                    peers:
                      type: array
                      description: Who may connect beside the operator and its Jobs.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: podSelector, namespaceSelector or ipBlock, as under from in a NetworkPolicy.
                        x-kubernetes-preserve-unknown-fields: true
                  required:
                    - from
                auth:
                  type: object
                  description: Users and passwords. EtcdLikeUser and EtcdLikeRole declare users beside root.
                  properties:
                    enabled:
                      type: boolean
                      description: Whether clients have to sign in. The operator enables or disables authentication accordingly, without a restart. When absent, it is left as it is.
                    credentialsSecretRef:
                      type: object
                      description: "A Secret of the same namespace with the keys username and password, of a user with the role root. With enabled it is the user root: the operator gives root this password, and follows its changes. When absent, enabled makes NAME-root-login with a random password."
                      properties:
                        name:
                          type: string
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                      required:
                        - name
                    tokenTtlSeconds:
                      type: integer
                      format: int32
                      description: --auth-token-ttl. A change restarts the members one by one.
                      minimum: 1
                      maximum: 2592000
                binding:
                  type: object
                  description: The Secrets with everything that an application needs to connect.
                  properties:
                    deliverTo:
                      type: array
                      description: Copies in other namespaces.
                      default: []
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: One copy of a binding Secret, named NAMESPACE.NAME after the original.
                        properties:
                          namespace:
                            type: string
                            description: The namespace that gets the copy.
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          user:
                            type: string
                            description: Name of the EtcdLikeUser whose binding is copied. Without it the cluster's is, which has root's password.
                            maxLength: 170
                            minLength: 1
                        required:
                          - namespace
                tls:
                  type: object
                  description: Encryption between members, and between clients and members.
                  default: {}
                  properties:
                    peer:
                      type: object
                      description: Between members.
                      default:
                        mode: Mutual
                        source: Auto
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretName)
                          message: secretName is there with source Secret, and only then
                        - rule: self.mode != 'None' || self.source == 'Auto'
                          message: with mode None there are no certificates, so source is left out
                        - rule: self == oldSelf
                          message: tls.peer cannot change once the cluster exists; other certificates of the same CA go into the same Secret
                      properties:
                        mode:
                          type: string
                          enum:
                            - Mutual
                            - None
                          description: "Mutual: members show each other certificates. None: they talk in clear text."
                          default: Mutual
                        source:
                          type: string
                          enum:
                            - Auto
                            - Secret
                          description: "Auto: the operator makes a certificate authority and certificates, and renews them."
                          default: Auto
                        secretName:
                          type: string
                          description: Secret with tls.crt, tls.key and ca.crt, as cert-manager writes them; all members use it. With source Secret only.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    client:
                      type: object
                      description: Between clients and members.
                      default:
                        mode: None
                        source: Auto
                      x-kubernetes-validations:
                        - rule: (self.source == 'Secret') == has(self.secretName)
                          message: secretName is there with source Secret, and only then
                        - rule: self.mode != 'None' || self.source == 'Auto'
                          message: with mode None there are no certificates, so source is left out
                        - rule: "!has(self.hosts) || (self.mode != 'None' && self.source == 'Auto')"
                          message: "hosts go into certificates that the operator makes: with mode Server or Mutual and source Auto"
                      properties:
                        mode:
                          type: string
                          enum:
                            - None
                            - Server
                            - Mutual
                          description: "Server: clients verify the members. Mutual: members demand certificates of clients, too. None: clear text."
                          default: None
                        source:
                          type: string
                          enum:
                            - Auto
                            - Secret
                          description: "Auto: the operator makes a certificate authority and certificates, and renews them."
                          default: Auto
                        secretName:
                          type: string
                          description: Secret with tls.crt, tls.key and ca.crt, as cert-manager writes them; all members use it. With source Secret only.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        allowPlaintext:
                          type: boolean
                          description: Members also accept clients without TLS, on the same port. Set it while you move the clients of a running cluster to TLS.
                        hosts:
                          type: array
                          description: Further names and addresses that clients use, such as a load balancer's. With source Auto only.
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: A name, which may begin with *., or an address.
                            maxLength: 253
                            pattern: ^(\*\.)?[A-Za-z0-9]([-A-Za-z0-9.]*[A-Za-z0-9])?$|^[0-9a-fA-F:]*:[0-9a-fA-F:.]*$
                    rotation:
                      type: object
                      description: How certificates of source Auto are renewed.
                      default: {}
                      properties:
                        renewBeforeSeconds:
                          type: integer
                          format: int32
                          description: How long before its end a certificate, valid for 90 days, is renewed.
                          default: 2592000
                          minimum: 3600
                          maximum: 6912000
                        caOverlapSeconds:
                          type: integer
                          format: int32
                          description: How long clients have to take over a new ca.crt before the new certificate authority signs, and a new certificate before the old one is no longer trusted.
                          default: 604800
                          minimum: 300
                          maximum: 31536000
                options:
                  type: object
                  description: Settings of the members; each is the flag of etcd that its description names.
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!has(self.heartbeatIntervalMs) || !has(self.electionTimeoutMs) || self.electionTimeoutMs >= 5 * self.heartbeatIntervalMs"
                      message: electionTimeoutMs is at least five times heartbeatIntervalMs
                    - rule: "!has(self.electionTimeoutMs) || has(self.heartbeatIntervalMs) || self.electionTimeoutMs >= 500"
                      message: electionTimeoutMs is at least 500 while heartbeatIntervalMs is its default of 100
                    - rule: "!has(self.heartbeatIntervalMs) || has(self.electionTimeoutMs) || self.heartbeatIntervalMs <= 200"
                      message: heartbeatIntervalMs is at most 200 while electionTimeoutMs is its default of 1000
                  properties:
                    quotaBackendBytes:
                      type: integer
                      format: int64
                      description: --quota-backend-bytes; made from storage.size when absent. It has to fit there beside the log and a copy.
                      minimum: 1
                    maxRequestBytes:
                      type: integer
                      format: int32
                      description: --max-request-bytes
                      minimum: 1
                      maximum: 67108864
                    snapshotCount:
                      type: integer
                      format: int32
                      description: --snapshot-count
                      minimum: 100
                      maximum: 10000000
                    heartbeatIntervalMs:
                      type: integer
                      format: int32
                      description: --heartbeat-interval
                      minimum: 10
                      maximum: 10000
                    electionTimeoutMs:
                      type: integer
                      format: int32
                      description: --election-timeout
                      minimum: 50
                      maximum: 50000
                    logLevel:
                      type: string
                      enum:
                        - debug
                        - info
                        - warn
                        - error
                      description: --log-level
                    corruptionCheck:
                      type: object
                      description: Checks that raise the CORRUPT alarm. From spec.version 0.2.0 on, both are on by default, with an interval of 6 hours.
                      properties:
                        intervalSeconds:
                          type: integer
                          format: int32
                          description: "--corrupt-check-time: how often the leader compares the data of all members; 0 never does."
                          minimum: 0
                          maximum: 2592000
                        afterCompaction:
                          type: boolean
                          description: "The feature gate CompactHashCheck: the leader compares the members after each compaction."
                    autoCompaction:
                      type: object
                      description: Compaction by the members themselves.
                      x-kubernetes-validations:
                        - rule: self.mode != 'revision' || self.retention.matches('^[0-9]+$')
                          message: with mode revision, retention is a number of revisions
                      properties:
                        mode:
                          type: string
                          enum:
                            - periodic
                            - revision
                          description: --auto-compaction-mode
                          default: periodic
                        retention:
                          type: string
                          description: "--auto-compaction-retention: a duration such as 1h, or a number of revisions."
                          maxLength: 32
                          minLength: 1
                          pattern: ^([0-9]+|([0-9]+(\.[0-9]+)?(ms|s|m|h))+)$
                      required:
                        - retention
                updateStrategy:
                  type: object
                  description: How a change of the members' Pods is brought in.
                  default: {}
                  properties:
                    type:
                      type: string
                      enum:
                        - RollingMember
                        - OnDelete
                      description: RollingMember restarts one member at a time, the leader last; OnDelete waits for the user to delete Pods.
                      default: RollingMember
                healing:
                  type: object
                  description: How failed members are replaced.
                  default: {}
                  properties:
                    replaceAfterSeconds:
                      type: integer
                      format: int32
                      description: How long a member may be away or crash without a stated reason before it is replaced by a new one.
                      default: 900
                      minimum: 10
                      maximum: 86400
                    maintenanceSeconds:
                      type: integer
                      format: int32
                      description: How long a member may be away whose Pod finds no node because one is cordoned; never less than replaceAfterSeconds.
                      default: 14400
                      minimum: 10
                      maximum: 604800
                    maxReplacementsPerHour:
                      type: integer
                      format: int32
                      description: More replacements than these wait, so that a bad image cannot eat the cluster.
                      default: 2
                      minimum: 0
                      maximum: 20
                maintenance:
                  type: object
                  description: What the operator does by itself to keep the cluster well.
                  default: {}
                  properties:
                    defrag:
                      type: object
                      description: An EtcdLikeDefrag is made whenever a member is above one of these.
                      x-kubernetes-validations:
                        - rule: has(self.freeSpaceAbove) || has(self.quotaUsageAbove)
                          message: freeSpaceAbove, quotaUsageAbove or both say when
                      properties:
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
                        minIntervalSeconds:
                          type: integer
                          format: int32
                          description: The least time between the last defragmentation of a member and a further run.
                          default: 3600
                          minimum: 600
                          maximum: 2592000
                monitoring:
                  type: object
                  description: Metrics of the members, on port 2381 of their Pods.
                  default: {}
                  properties:
                    scrape:
                      type: string
                      enum:
                        - PodMonitor
                        - Annotations
                        - None
                      description: "How Prometheus finds the members. PodMonitor: by the chart's, if it is enabled. Annotations: by prometheus.io annotations of the Pods. None: not at all. A change goes through all Pods."
                      default: PodMonitor
                bootstrap:
                  type: object
                  description: What the cluster is made from, if not from nothing.
                  x-kubernetes-validations:
                    - rule: has(self.adoptFrom) != has(self.restoreFrom)
                      message: exactly one of adoptFrom and restoreFrom is given
                  properties:
                    adoptFrom:
                      type: object
                      description: Volumes that a former cluster of this name left behind become its members again.
                      properties:
                        clusterId:
                          type: string
                          description: Id of that cluster in hexadecimal, as its status and its volumes' annotations say.
                          maxLength: 16
                          minLength: 1
                          pattern: ^[0-9a-f]+$
                      required:
                        - clusterId
                    restoreFrom:
                      type: object
                      description: A snapshot that the first member begins with; of etcdlike or of etcd.
                      x-kubernetes-validations:
                        - rule: "[has(self.snapshotRef), has(self.source), has(self.latest)].filter(given, given).size() == 1"
                          message: exactly one of snapshotRef, source and latest is given
                      properties:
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
                        bumpRevision:
                          type: integer
                          format: int64
                          description: How far the revision moves on, everything below being compacted; 0 keeps it.
                          default: 1000000000
                          minimum: 0
                          maximum: 1000000000000
                restartedAt:
                  type: string
                  description: Any text, usually a time. A change of it restarts the members in a rolling update.
                  maxLength: 253
                fencedMembers:
                  type: array
                  description: Members that are stopped and keep their volumes. They still count as voters, and are not replaced.
                  maxItems: 9
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a member.
                    maxLength: 253
                paused:
                  type: boolean
                  description: The operator only reports, and changes nothing.
                  default: false
                progressDeadlineSeconds:
                  type: integer
                  format: int32
                  description: How long one change may take before it is reported as stuck, and a joining member given up.
                  default: 600
                  minimum: 30
                  maximum: 86400
            status:
              type: object
              description: The cluster as it is.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: metadata.generation this status was made from.
                  minimum: 0
                replicas:
                  type: integer
                  format: int32
                  description: Number of members there are.
                  minimum: 0
                readyReplicas:
                  type: integer
                  format: int32
                  description: Number of members that are healthy.
                  minimum: 0
                updatedReplicas:
                  type: integer
                  format: int32
                  description: Number of members that run what spec says.
                  minimum: 0
                votingMembers:
                  type: integer
                  format: int32
                  description: Number of voters in the live member list.
                  minimum: 0
                learners:
                  type: integer
                  format: int32
                  description: Number of learners in the live member list.
                  minimum: 0
                quorum:
                  type: string
                  description: Healthy voters, how many are needed, and how many more may fail, as H/N (+T).
                  maxLength: 32
                selector:
                  type: string
                  description: Label selector of the Pods, for scale.
                  maxLength: 512
                clusterId:
                  type: string
                  description: Cluster id in hexadecimal. Once set, no member is ever started as a new cluster.
                  maxLength: 16
                  pattern: ^[0-9a-f]*$
                clusterToken:
                  type: string
                  description: The initial cluster token.
                  maxLength: 253
                operator:
                  type: string
                  description: The operator that looks after the cluster, as NAMESPACE/NAME of its Lease. Another one leaves it alone while lastProbeTime moves on.
                  maxLength: 253
                quotaBackendBytes:
                  type: integer
                  format: int64
                  description: Quota of the members' stores where spec.options has none, made from the size of the volumes.
                  minimum: 0
                storageSize:
                  type: string
                  description: "Bytes that the largest volume was given: spec.storage.size cannot be less."
                  maxLength: 20
                  pattern: ^[0-9]+$
                accessFrom:
                  type: string
                  enum:
                    - OwnNamespace
                  description: Who may connect where spec.access is absent; missing on clusters that were open before.
                leader:
                  type: string
                  description: Name of the leader.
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
                  description: "The spec.version that all members ran last: one that failed since can be taken back."
                  maxLength: 253
                lastProbeTime:
                  type: string
                  format: date-time
                  description: When the members were last asked.
                incarnations:
                  type: integer
                  format: int64
                  description: How many member names were ever given out.
                  minimum: 0
                members:
                  type: array
                  description: Every member.
                  maxItems: 20
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - name
                  items:
                    type: object
                    description: One member as it was last seen.
                    properties:
                      name:
                        type: string
                        description: Name of the member, its EtcdLikeMember and its Pod.
                        maxLength: 253
                      id:
                        type: string
                        description: Member id in hexadecimal.
                        maxLength: 16
                        pattern: ^[0-9a-f]*$
                      nodeName:
                        type: string
                        description: Node its Pod is on.
                        maxLength: 253
                      role:
                        type: string
                        enum:
                          - Leader
                          - Follower
                          - Learner
                        description: Its part in the cluster.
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
                        description: Healthy answers linearizable reads; Lagging only local ones; Failed ended with a reason that a restart does not cure.
                      reason:
                        type: string
                        description: Why it is not healthy.
                        maxLength: 256
                      since:
                        type: string
                        format: date-time
                        description: Since when it is healthy, or is not.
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
                        description: Size of its store.
                        minimum: 0
                      dbInUseBytes:
                        type: integer
                        format: int64
                        description: Used part of its store.
                        minimum: 0
                      raftIndex:
                        type: integer
                        format: int64
                        description: "Up to where it knows entries as committed: roughly with a quorum, exactly without one."
                        minimum: 0
                      lastLogTerm:
                        type: integer
                        format: int64
                        description: Term of the last entry of its log; told without a quorum.
                        minimum: 0
                      lastLogIndex:
                        type: integer
                        format: int64
                        description: Index of the last entry of its log; told without a quorum.
                        minimum: 0
                      seenAt:
                        type: string
                        format: date-time
                        description: When it said its sizes and its index.
                      alarms:
                        type: array
                        description: Alarms raised for it.
                        maxItems: 4
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                          description: Alarm, as etcd calls it.
                          maxLength: 253
                    required:
                      - name
                      - health
                      - since
                certificates:
                  type: array
                  description: Certificates in use, by side.
                  maxItems: 2
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - plane
                  items:
                    type: object
                    description: The certificates of one side of the members.
                    properties:
                      plane:
                        type: string
                        enum:
                          - Peer
                          - Client
                        description: Between members, or between clients and members.
                      source:
                        type: string
                        enum:
                          - Auto
                          - Secret
                        description: Who makes the certificates.
                      expiresAt:
                        type: string
                        format: date-time
                        description: When the first of the certificates ends.
                      authorityExpiresAt:
                        type: string
                        format: date-time
                        description: When the certificate authority of source Auto ends.
                      authorityPhase:
                        type: string
                        enum:
                          - Steady
                          - Introducing
                          - Retiring
                        description: "Introducing: a new certificate authority is made known before it signs. Retiring: it signs, and the old one is still trusted."
                      phaseSince:
                        type: string
                        format: date-time
                        description: Since when, if a certificate authority is being replaced.
                      message:
                        type: string
                        description: What is wrong, or waited for.
                        maxLength: 1024
                    required:
                      - plane
                      - source
                accounts:
                  type: object
                  description: Users and roles that the operator made inside the cluster.
                  properties:
                    clusterId:
                      type: string
                      description: Id of the cluster that has them.
                      maxLength: 16
                      pattern: ^[0-9a-f]*$
                    users:
                      type: array
                      description: Users that the operator made.
                      maxItems: 1000
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                        - name
                      items:
                        type: object
                        description: One user.
                        properties:
                          name:
                            type: string
                            description: Name of the user.
                            maxLength: 253
                          object:
                            type: string
                            description: Uid of its EtcdLikeUser.
                            maxLength: 64
                          password:
                            type: string
                            description: Uid and version of the Secret whose password it has.
                            maxLength: 128
                          secret:
                            type: string
                            description: Name of that Secret, unless the operator made it.
                            maxLength: 253
                        required:
                          - name
                    roles:
                      type: array
                      description: Roles that the operator made.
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
                  description: The one change in flight. It is recorded before anything is done.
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
                      description: What is being done.
                    member:
                      type: string
                      description: The member it is done to.
                      maxLength: 253
                    replacement:
                      type: string
                      description: The new member, when one takes another's place.
                      maxLength: 253
                    runUid:
                      type: string
                      description: The uid of the EtcdLikeRestore.
                      maxLength: 253
                    run:
                      type: string
                      description: The EtcdLikeDefrag or EtcdLikeRestore it is part of.
                      maxLength: 253
                    runCreatedAt:
                      type: string
                      format: date-time
                      description: When the EtcdLikeRestore was made.
                    isPreparing:
                      type: boolean
                      description: No member was stopped for the restore yet; those that are there go on serving.
                    clusterId:
                      type: string
                      description: The former cluster whose volumes are taken over.
                      maxLength: 16
                      pattern: ^[0-9a-f]*$
                    survivor:
                      type: string
                      description: The member whose data the cluster goes on with.
                      maxLength: 253
                    startedAt:
                      type: string
                      format: date-time
                      description: When it was recorded, before its first step.
                    holder:
                      type: string
                      description: Identity of the operator that recorded it.
                      maxLength: 253
                    order:
                      type: string
                      enum:
                        - LearnerFirst
                        - RemoveFirst
                      description: Whether the old member leaves after or before the new one has caught up.
                    isAbandoned:
                      type: boolean
                      description: The joining member is being taken back.
                    reason:
                      type: string
                      description: Why it is done.
                      maxLength: 256
                    message:
                      type: string
                      description: What it waits for.
                      maxLength: 1024
                  required:
                    - type
                    - member
                    - startedAt
                    - holder
                    - reason
                lastRestore:
                  type: object
                  description: The last restore in place, done or refused.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeRestore.
                      maxLength: 253
                    uid:
                      type: string
                      description: Its uid.
                      maxLength: 253
                    completedAt:
                      type: string
                      format: date-time
                      description: When it ended.
                    createdAt:
                      type: string
                      format: date-time
                      description: "When the EtcdLikeRestore was made that was carried out last: older ones are not any more."
                    refusal:
                      type: string
                      description: Why nothing was restored.
                      maxLength: 4096
                  required:
                    - name
                    - uid
                    - completedAt
                restored:
                  type: array
                  description: The restores that were carried out. None of them runs again.
                  maxItems: 1000
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Hash of the name and source of an EtcdLikeRestore.
                    maxLength: 16
                restoredFrom:
                  type: string
                  description: The file that spec.bootstrap.restoreFrom.latest chose.
                  maxLength: 2048
                lastBackup:
                  type: object
                  description: The newest verified snapshot of this cluster.
                  properties:
                    name:
                      type: string
                      description: Name of the EtcdLikeSnapshot.
                      maxLength: 253
                    takenAt:
                      type: string
                      format: date-time
                      description: When it was started.
                    uri:
                      type: string
                      description: Where the file is.
                      maxLength: 2048
                    revision:
                      type: integer
                      format: int64
                      description: The revision that it holds.
                      minimum: 0
                  required:
                    - name
                    - takenAt
                    - uri
                    - revision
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
                plaintextMembers:
                  type: array
                  description: Members that do not serve TLS yet, although spec.tls.client asks for it.
                  maxItems: 20
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a member.
                    maxLength: 253
                compaction:
                  type: object
                  description: The last compaction, on clusters without spec.options.autoCompaction.
                  properties:
                    revision:
                      type: integer
                      format: int64
                      description: The compacted revision; 0 if there is none.
                      minimum: 0
                    since:
                      type: string
                      format: date-time
                      description: When it was first seen.
                  required:
                    - revision
                    - since
                retryAfter:
                  type: string
                  format: date-time
                  description: No further member is added before; set when one did not join in time.
                replacedAt:
                  type: array
                  description: Replacements of the last hour.
                  maxItems: 20
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    format: date-time
                    description: When a replacement began.
                defragmentedAt:
                  type: string
                  format: date-time
                  description: When the last defragmentation of a member began.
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
