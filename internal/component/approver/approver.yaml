apiVersion: v1
kind: ServiceAccount
metadata:
  name: kubewright-approver
  namespace: kube-system
---
# The permissions that system:controller:certificate-controller has for kubelet client certificates, applied to kubelet
# serving certificates.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubewright:approver
rules:
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests]
  verbs: [get, list, watch]
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests/approval]
  verbs: [update]
- apiGroups: [certificates.k8s.io]
  resources: [signers]
  resourceNames: [kubernetes.io/kubelet-serving]
  verbs: [approve]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubewright:approver
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kubewright:approver
subjects:
- kind: ServiceAccount
  name: kubewright-approver
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kubewright:approver
  namespace: kube-system
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [kubewright-inventory]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kubewright:approver
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kubewright:approver
subjects:
- kind: ServiceAccount
  name: kubewright-approver
  namespace: kube-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kubewright-approver
  namespace: kube-system
  labels:
    k8s-app: kubewright-approver
spec:
  replicas: ${replicas}
  # All replicas are active, because approval is idempotent. Two Pods on one host would need the same port, so an old
  # Pod is deleted before a new one is created.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      k8s-app: kubewright-approver
  template:
    metadata:
      labels:
        k8s-app: kubewright-approver
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: kubewright-approver
      # The approver must work without a Pod network, kube-proxy or cluster DNS.
      hostNetwork: true
      dnsPolicy: Default
      affinity:
        nodeAffinity: ${on}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                k8s-app: kubewright-approver
            topologyKey: kubernetes.io/hostname
      # New and cordoned nodes, and nodes without a Pod network, are all suitable. As by default, the Pod is evicted
      # from a node that has been down for five minutes.
      tolerations:
      - operator: Exists
        effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: approver
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: ${arguments}
        env:
        - name: KUBERNETES_SERVICE_HOST
          value: ${endpoint}
        - name: KUBERNETES_SERVICE_PORT
          value: ${port}
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: ${healthPort}
          periodSeconds: 10
          failureThreshold: 3
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: ${healthPort}
          periodSeconds: 2
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop: [ALL]
          readOnlyRootFilesystem: true
