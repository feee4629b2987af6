# Names, labels and paths match upstream's manifests/calico-typha.yaml. Calico uses the cluster endpoint, so it starts
# without kube-proxy. There are no eBPF mounts. There is also no preStop hook to mark the node's network unavailable,
# because routes stay in place during a restart.
apiVersion: v1
kind: ServiceAccount
metadata: {name: calico-node, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: calico-node}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: calico-node}
subjects:
- {kind: ServiceAccount, name: calico-node, namespace: kube-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: calico-cni-plugin, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: calico-cni-plugin}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: calico-cni-plugin}
subjects:
- {kind: ServiceAccount, name: calico-cni-plugin, namespace: kube-system}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: calico-node
  namespace: kube-system
  labels: {k8s-app: calico-node}
spec:
  selector:
    matchLabels: {k8s-app: calico-node}
  minReadySeconds: 12 # a crashing Pod restarts after 10 s and would count as ready each time
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 10%}
  template:
    metadata:
      labels: {k8s-app: calico-node}
      annotations:
        kubewright.dev/tokens: ${tokens}
    spec:
      priorityClassName: system-node-critical
      serviceAccountName: calico-node
      hostNetwork: true
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - operator: Exists
      terminationGracePeriodSeconds: 0
      initContainers:
      - name: install-cni
        image: ${install-cni}
        imagePullPolicy: IfNotPresent
        command: [/opt/cni/bin/install]
        env:
        - {name: KUBERNETES_SERVICE_HOST, value: ${endpoint}}
        - {name: KUBERNETES_SERVICE_PORT, value: ${port}}
        - {name: SLEEP, value: "false"}
        # These binaries are already installed on hosts.
        - {name: SKIP_CNI_BINARIES, value: "bandwidth,flannel,host-local,loopback,portmap,tuning"}
        - {name: CNI_NETWORK_CONFIG, value: "{}"}
        securityContext: {privileged: true}
        volumeMounts:
        - {name: cni-bin-dir, mountPath: /host/opt/cni/bin}
        # Kubewright writes the CNI configuration, and calico-node writes the kubeconfig.
        - {name: unused, mountPath: /host/etc/cni/net.d}
      containers:
      - name: calico-node
        image: ${calico-node}
        imagePullPolicy: IfNotPresent
        env: ${env}
        resources:
          requests: {cpu: 250m}
        securityContext: {privileged: true}
        startupProbe: ${started}
        readinessProbe:
          httpGet: {host: 127.0.0.1, port: 9099, path: /readiness}
          periodSeconds: 5
          timeoutSeconds: 10
        livenessProbe:
          httpGet: {host: 127.0.0.1, port: 9099, path: /liveness}
          initialDelaySeconds: 10
          timeoutSeconds: 10
          failureThreshold: 6
        volumeMounts:
        - {name: cni-net-dir, mountPath: /host/etc/cni/net.d}
        - {name: lib-modules, mountPath: /lib/modules, readOnly: true}
        - {name: xtables-lock, mountPath: /run/xtables.lock}
        - {name: var-run-calico, mountPath: /var/run/calico}
        - {name: var-lib-calico, mountPath: /var/lib/calico}
      volumes:
      - {name: unused, emptyDir: {}}
      - {name: cni-bin-dir, hostPath: {path: /opt/cni/bin}}
      - {name: cni-net-dir, hostPath: {path: /etc/cni/net.d}}
      - {name: lib-modules, hostPath: {path: /lib/modules}}
      - {name: xtables-lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
      - {name: var-run-calico, hostPath: {path: /run/calico, type: DirectoryOrCreate}}
      - {name: var-lib-calico, hostPath: {path: /var/lib/calico, type: DirectoryOrCreate}}
