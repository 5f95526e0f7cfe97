apiVersion: v1
kind: ServiceAccount
{{ include "etcd.metadata" (list . "") }}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "etcd.metadata" (list . "") }}
spec:
  minAvailable: 51%
  selector:
    matchLabels: {{- include "etcd.selector" . | nindent 6 }}
---
# The test cluster's network plugin does not enforce this policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "etcd.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels: {{- include "etcd.selector" . | nindent 6 }}
  ingress:
    - ports: [{ port: 2379 }, { port: 2380 }]
