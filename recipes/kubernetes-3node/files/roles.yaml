apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: node-dns}
rules:
  - {apiGroups: [""], resources: [namespaces, services], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: node-dns}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: node-dns}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "system:coredns"}]
---
# A kubelet may already cordon its node and evict its pods. `kubectl drain` also looks up their DaemonSets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: node-drain}
rules:
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: node-drain}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: node-drain}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes"}]
