# Follows deploy/local-path-storage.yaml of local-path-provisioner. The roles are in upstream.yaml.
apiVersion: v1
kind: Namespace
metadata:
  name: local-path-storage
  # Helper Pods mount a directory of the host.
  labels:
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: local-path-config
  namespace: local-path-storage
data:
  config.json: ${config}
  helperPod.yaml: ${helperPod}
  setup: ${setup}
  teardown: ${teardown}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: local-path-provisioner
  namespace: local-path-storage
spec:
  # The provisioner has no leader election.
  replicas: 1
  strategy:
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  selector:
    matchLabels:
      app: local-path-provisioner
  template:
    metadata:
      labels:
        app: local-path-provisioner
      annotations:
        # The provisioner reads its ConfigMap from the API when it starts.
        kubewright.dev/configuration: ${digest}
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: local-path-provisioner-service-account
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity: ${nodeAffinity}
      tolerations: ${tolerations}
      containers:
      - name: local-path-provisioner
        image: ${image}
        imagePullPolicy: IfNotPresent
        command: [/usr/bin/local-path-provisioner, start]
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        ports:
        - name: health
          containerPort: 8080
          protocol: TCP
        # /ready queries the API. As a readiness probe, it would keep failing for a while after each API outage.
        startupProbe:
          httpGet:
            path: /ready
            port: health
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 90
        livenessProbe:
          httpGet:
            path: /health
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
        securityContext:
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
          runAsGroup: 65534
          allowPrivilegeEscalation: false
          seccompProfile:
            type: RuntimeDefault
          capabilities:
            drop: [ALL]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-path
  annotations:
    # Unlike hostPath volumes, local volumes support fsGroup, and do not become empty when their disk is not mounted.
    defaultVolumeType: local
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Delete
