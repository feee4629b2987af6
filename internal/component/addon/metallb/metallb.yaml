# Follows config/manifests/metallb-native.yaml of MetalLB. The definitions and roles are in upstream.yaml. There are no
# webhooks: they fail closed while the controller is down, and standalone API servers cannot reach them.
apiVersion: v1
kind: Namespace
metadata:
  name: metallb-system
  # Speakers use the host network.
  labels:
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
---
# The key with which speakers detect dead nodes. Upstream's controller creates it with its Deployment as the owner, so
# speakers would start late, and would disagree about the key after that Deployment is re-created.
apiVersion: v1
kind: Secret
metadata:
  name: memberlist
  namespace: metallb-system
---
# Applying the pool waits for the definitions to be established. The Pods below would crash without them.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: default
  namespace: metallb-system
spec:
  addresses: ${addresses}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: default
  namespace: metallb-system
spec:
  ipAddressPools: [default]
---
# The controller only assigns addresses. Speakers announce assigned addresses and fail over without it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: metallb-system
  labels:
    app: metallb
    component: controller
spec:
  # The controller has no leader election.
  replicas: 1
  strategy:
    rollingUpdate:
      maxUnavailable: 1
      maxSurge: 0
  selector:
    matchLabels:
      app: metallb
      component: controller
  template:
    metadata:
      labels:
        app: metallb
        component: controller
    spec:
      priorityClassName: system-cluster-critical
      serviceAccountName: controller
      terminationGracePeriodSeconds: 2
      nodeSelector:
        kubernetes.io/os: linux
      tolerations: ${tolerations}
      containers:
      - name: controller
        image: ${controllerImage}
        imagePullPolicy: IfNotPresent
        args: [--log-level=info, --webhook-mode=disabled]
        env:
        - name: METALLB_POD_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}
        resources:
          requests:
            cpu: 10m
            memory: 48Mi
        readinessProbe:
          httpGet:
            path: /readyz
            port: 17472
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 5
        livenessProbe:
          httpGet:
            path: /healthz
            port: 17472
          initialDelaySeconds: 30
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
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: speaker
  namespace: metallb-system
  labels:
    app: metallb
    component: speaker
spec:
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  selector:
    matchLabels:
      app: metallb
      component: speaker
  template:
    metadata:
      labels:
        app: metallb
        component: speaker
    spec:
      priorityClassName: system-node-critical
      serviceAccountName: speaker
      hostNetwork: true
      terminationGracePeriodSeconds: 2
      nodeSelector:
        kubernetes.io/os: linux
      # A Service's only endpoint can be on any node.
      tolerations:
      - operator: Exists
      containers:
      - name: speaker
        image: ${speakerImage}
        imagePullPolicy: IfNotPresent
        args: ${speakerArgs}
        env:
        - name: METALLB_NODE_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: spec.nodeName}}
        - name: METALLB_POD_NAME
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}
        - name: METALLB_ML_BIND_ADDR
          valueFrom: {fieldRef: {apiVersion: v1, fieldPath: status.podIP}}
        - name: METALLB_ML_LABELS
          value: app=metallb,component=speaker
        - name: METALLB_ML_SECRET_KEY_PATH
          value: /etc/ml_secret_key
        # A host without a default route cannot reach the API through its Service.
        - name: KUBERNETES_SERVICE_HOST
          value: ${endpoint}
        - name: KUBERNETES_SERVICE_PORT
          value: ${port}
        resources:
          requests:
            cpu: 10m
            memory: 48Mi
        ports:
        - {name: metricshttps, containerPort: 9120, protocol: TCP}
        - {name: memberlist-tcp, containerPort: 7946, protocol: TCP}
        - {name: memberlist-udp, containerPort: 7946, protocol: UDP}
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: 17472
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 5
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 17472
          initialDelaySeconds: 30
          periodSeconds: 10
          timeoutSeconds: 5
        securityContext:
          readOnlyRootFilesystem: true
          # Only root keeps an added capability.
          runAsUser: 0
          allowPrivilegeEscalation: false
          capabilities:
            add: [NET_RAW]
            drop: [ALL]
        volumeMounts:
        - {name: memberlist, mountPath: /etc/ml_secret_key, readOnly: true}
        - {name: metallb-excludel2, mountPath: /etc/metallb, readOnly: true}
      volumes:
      - name: memberlist
        secret:
          secretName: memberlist
      - name: metallb-excludel2
        configMap:
          name: metallb-excludel2
