# Typha watches the API on behalf of all calico-node Pods, which find it through the endpoints of this Service.
apiVersion: v1
kind: Service
metadata:
  name: calico-typha
  namespace: kube-system
  labels: {k8s-app: calico-typha}
spec:
  selector: {k8s-app: calico-typha}
  ports:
  - {name: calico-typha, port: 5473, protocol: TCP, targetPort: calico-typha}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: calico-typha, namespace: kube-system}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {k8s-app: calico-typha}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: calico-typha
  namespace: kube-system
  labels: {k8s-app: calico-typha}
spec:
  replicas: ${replicas}
  selector:
    matchLabels: {k8s-app: calico-typha}
  strategy: # start all new Pods at once, so that nodes reconnect only once
    type: RollingUpdate
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 1}
  template:
    metadata:
      labels: {k8s-app: calico-typha}
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: calico-node
      hostNetwork: true
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: # not all taints: Typha must leave drained or dead nodes
      - {key: CriticalAddonsOnly, operator: Exists}
      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      - {key: node.cloudprovider.kubernetes.io/uninitialized, operator: Exists}
      - {key: node.kubernetes.io/network-unavailable, operator: Exists}
      terminationGracePeriodSeconds: 35
      containers:
      - name: calico-typha
        image: ${calico-typha}
        imagePullPolicy: IfNotPresent
        ports:
        - {name: calico-typha, containerPort: 5473, protocol: TCP}
        env:
        - {name: KUBERNETES_SERVICE_HOST, value: ${endpoint}}
        - {name: KUBERNETES_SERVICE_PORT, value: ${port}}
        - {name: TYPHA_DATASTORETYPE, value: kubernetes}
        # Must match calico-node. Otherwise Felix gets two different configurations, and restarts forever.
        - {name: USE_POD_CIDR, value: ${usesPodCIDR}}
        - {name: TYPHA_CONNECTIONREBALANCINGMODE, value: kubernetes}
        - {name: TYPHA_SHUTDOWNTIMEOUTSECS, value: "30"}
        - {name: TYPHA_HEALTHENABLED, value: "true"}
        - {name: TYPHA_HEALTHHOST, value: 127.0.0.1}
        - {name: TYPHA_LOGSEVERITYSCREEN, value: info}
        - {name: TYPHA_LOGSEVERITYSYS, value: none}
        - {name: TYPHA_LOGFILEPATH, value: none}
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        readinessProbe:
          httpGet: {host: 127.0.0.1, port: 9098, path: /readiness}
          periodSeconds: 5
          timeoutSeconds: 10
        livenessProbe:
          httpGet: {host: 127.0.0.1, port: 9098, path: /liveness}
          initialDelaySeconds: 30
          periodSeconds: 30
          timeoutSeconds: 10
