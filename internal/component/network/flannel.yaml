# Same as upstream (Documentation/kube-flannel.yml of flannel v0.28.4), with these differences. No container installs
# files on hosts, because Kubewright does. flannel uses the cluster endpoint, so it starts without kube-proxy. It uses
# the interface of the node's address instead of the default route's. It tolerates all taints. Pods restart when the
# configuration changes. An admission policy limits each Pod to its own Node.
apiVersion: v1
kind: Namespace
metadata:
  name: kube-flannel
  labels:
    k8s-app: flannel
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: flannel
  namespace: kube-flannel
  labels:
    k8s-app: flannel
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: flannel
  labels:
    k8s-app: flannel
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get]
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [nodes/status]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: flannel
  labels:
    k8s-app: flannel
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: flannel
subjects:
- kind: ServiceAccount
  name: flannel
  namespace: kube-flannel
---
# Root on any node has flannel's token. A patch of a Node's status can also change its labels, which would attract the
# Pods that must run on control plane nodes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kubewright-flannel
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: ["v1"]
      operations: ["UPDATE"]
      resources: ["nodes/status"]
  matchConditions:
  - name: flannel
    expression: request.userInfo.username == 'system:serviceaccount:kube-flannel:flannel'
  validations:
  - expression: >-
      request.name in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
    reason: Forbidden
    message: flannel may change only the Node that it runs on
  - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
    reason: Forbidden
    message: flannel may not change the labels of a Node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kubewright-flannel
spec:
  policyName: kubewright-flannel
  validationActions: ["Deny"]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: kube-flannel-cfg
  namespace: kube-flannel
  labels:
    tier: node
    k8s-app: flannel
    app: flannel
data:
  net-conf.json: ${configuration}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kube-flannel-ds
  namespace: kube-flannel
  labels:
    tier: node
    app: flannel
    k8s-app: flannel
spec:
  selector:
    matchLabels:
      app: flannel
  minReadySeconds: 12 # a crashing Pod restarts after 10 s and would count as ready each time
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: ${rollingUpdate}
  template:
    metadata:
      labels:
        tier: node
        app: flannel
      annotations:
        kubewright.dev/configuration: ${digest}
    spec:
      priorityClassName: system-node-critical
      serviceAccountName: flannel
      hostNetwork: true
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: kubernetes.io/os
                operator: In
                values: [linux]
      tolerations:
      - operator: Exists
      containers:
      - name: kube-flannel
        image: ${image}
        imagePullPolicy: IfNotPresent
        command: [/opt/bin/flanneld]
        args: ${arguments}
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: HOST_IP
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        - name: KUBERNETES_SERVICE_HOST
          value: ${endpoint}
        - name: KUBERNETES_SERVICE_PORT
          value: ${port}
        - name: EVENT_QUEUE_DEPTH
          value: "5000"
        - name: CONT_WHEN_CACHE_NOT_READY
          value: "false"
        - ${keyVariable}
        resources:
          requests:
            cpu: 100m
            memory: 50Mi
        securityContext:
          privileged: false
          seLinuxOptions: ${seLinuxOptions}
          capabilities:
            add: [NET_ADMIN, NET_RAW]
        volumeMounts:
        - name: run
          mountPath: /run/flannel
        - name: flannel-cfg
          mountPath: /etc/kube-flannel/
        - name: xtables-lock
          mountPath: /run/xtables.lock
        - ${keyMount}
      volumes:
      - name: run
        hostPath:
          path: /run/flannel
          type: DirectoryOrCreate
      - name: flannel-cfg
        configMap:
          name: kube-flannel-cfg
      - name: xtables-lock
        hostPath:
          path: /run/xtables.lock
          type: FileOrCreate
      - ${keyVolume}
