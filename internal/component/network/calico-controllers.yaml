# Releases the addresses and blocks of deleted Pods and nodes.
apiVersion: v1
kind: ServiceAccount
metadata: {name: calico-kube-controllers, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: calico-kube-controllers}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: calico-kube-controllers}
subjects:
- {kind: ServiceAccount, name: calico-kube-controllers, namespace: kube-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: calico-kube-controllers
  namespace: kube-system
  labels: {k8s-app: calico-kube-controllers}
spec:
  replicas: 1
  selector:
    matchLabels: {k8s-app: calico-kube-controllers}
  strategy: # not Recreate, which waits forever for a Pod on a dead node
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {k8s-app: calico-kube-controllers}
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: calico-kube-controllers
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - {key: CriticalAddonsOnly, operator: Exists}
      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists}
      # There is only one replica, and apply waits for it.
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      containers:
      - name: calico-kube-controllers
        image: ${calico-kube-controllers}
        imagePullPolicy: IfNotPresent
        env:
        - {name: ENABLED_CONTROLLERS, value: node}
        - {name: DATASTORE_TYPE, value: kubernetes}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        readinessProbe:
          exec: {command: [/usr/bin/check-status, -r]}
          timeoutSeconds: 10
        livenessProbe:
          exec: {command: [/usr/bin/check-status, -l]}
          initialDelaySeconds: 10
          timeoutSeconds: 10
          failureThreshold: 6
