apiVersion: v1
kind: ServiceAccount
metadata:
  name: kubewright-policy
  namespace: kube-system
---
# Root on any node has this token, so it only reads.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubewright:policy
rules:
- apiGroups: [""]
  resources: [namespaces, pods]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubewright:policy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kubewright:policy
subjects:
- kind: ServiceAccount
  name: kubewright-policy
  namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kubewright-policy
  namespace: kube-system
  labels:
    k8s-app: kubewright-policy
spec:
  selector:
    matchLabels:
      k8s-app: kubewright-policy
  # A Pod is ready only once its rules are current, so the rollout needs no minReadySeconds.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      labels:
        k8s-app: kubewright-policy
    spec:
      priorityClassName: system-node-critical
      serviceAccountName: kubewright-policy
      # The enforcer must work without a Pod network, kube-proxy or cluster DNS.
      hostNetwork: true
      dnsPolicy: Default
      affinity:
        nodeAffinity: ${on}
      tolerations:
      - operator: Exists
      securityContext:
        runAsUser: 0
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: kubewright-policy
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: ${arguments}
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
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
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: ${healthPort}
          periodSeconds: 2
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add: [NET_ADMIN]
            drop: [ALL]
          readOnlyRootFilesystem: true
          seLinuxOptions: ${seLinuxOptions}
        volumeMounts:
        - name: cni
          mountPath: /var/lib/cni
          readOnly: true
        - name: state
          mountPath: ${directory}
      volumes:
      - name: cni
        hostPath:
          path: /var/lib/cni
          type: DirectoryOrCreate
      - name: state
        hostPath:
          path: ${directory}
          type: DirectoryOrCreate
