# Generated from operator/api by "npm run crds".
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdlikesnapshotschedules.etcdlike.io
  annotations:
    etcdlike.io/schema-revision: "13"
spec:
  group: etcdlike.io
  scope: Namespaced
  names:
    kind: EtcdLikeSnapshotSchedule
    listKind: EtcdLikeSnapshotScheduleList
    plural: etcdlikesnapshotschedules
    singular: etcdlikesnapshotschedule
    shortNames:
      - elss
    categories:
      - etcdlike
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: Snapshots of an EtcdLikeCluster by the clock.
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 41 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
              message: the name is a DNS label of at most 41 characters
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
              description: When snapshots are taken, what they are like, and how long they are kept.
              x-kubernetes-validations:
                - rule: self.clusterRef == oldSelf.clusterRef
                  message: clusterRef cannot change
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
                schedule:
                  type: string
                  description: "When, as cron writes it: minute, hour, day of the month, month, day of the week."
                  maxLength: 128
                  minLength: 9
                  pattern: ^(\S+\s+){4}\S+$
                timeZone:
                  type: string
                  description: Name of the time zone that the schedule is in.
                  default: Etc/UTC
                  maxLength: 64
                  minLength: 1
                  pattern: ^[A-Za-z][A-Za-z0-9_+/-]*$
                suspend:
                  type: boolean
                  description: No snapshot is begun.
                  default: false
                concurrencyPolicy:
                  type: string
                  enum:
                    - Forbid
                    - Replace
                    - Allow
                  description: "What happens when a snapshot is due while one is being taken: none, that one ends, or both."
                  default: Forbid
                startingDeadlineSeconds:
                  type: integer
                  format: int32
                  description: A snapshot that could not begin this long after its time is left out.
                  minimum: 10
                  maximum: 86400
                template:
                  type: object
                  description: What the snapshots are like.
                  properties:
                    destination:
                      type: object
                      description: Where the snapshot is put.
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
                    deletionPolicy:
                      type: string
                      enum:
                        - Retain
                        - Delete
                      description: What becomes of the stored file when this object is deleted.
                      default: Delete
                    activeDeadlineSeconds:
                      type: integer
                      format: int32
                      description: How long the Job may take, its retries included.
                      default: 3600
                      minimum: 30
                      maximum: 86400
                  required:
                    - destination
                retention:
                  type: object
                  description: Which snapshots of this schedule are deleted. The newest verified one is always kept; without rules all are.
                  default: {}
                  properties:
                    keepLast:
                      type: integer
                      format: int32
                      description: This many verified snapshots are kept.
                      minimum: 1
                      maximum: 1000
                    maxAgeSeconds:
                      type: integer
                      format: int32
                      description: Older snapshots are deleted.
                      minimum: 60
                      maximum: 315360000
              required:
                - clusterRef
                - schedule
                - template
            status:
              type: object
              description: What has become of it.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: metadata.generation this was made from.
                  minimum: 0
                lastScheduleTime:
                  type: string
                  format: date-time
                  description: The time of the last run that was begun or left out.
                lastSuccessfulTime:
                  type: string
                  format: date-time
                  description: When the last snapshot of it was stored.
                nextScheduleTime:
                  type: string
                  format: date-time
                  description: The time of the next run.
                active:
                  type: array
                  description: Snapshots that are being taken.
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    description: Name of a snapshot.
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
        - name: Schedule
          type: string
          jsonPath: .spec.schedule
        - name: Time Zone
          type: string
          jsonPath: .spec.timeZone
        - name: Suspend
          type: boolean
          jsonPath: .spec.suspend
        - name: Last
          type: date
          jsonPath: .status.lastScheduleTime
        - name: Last Success
          type: date
          jsonPath: .status.lastSuccessfulTime
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
