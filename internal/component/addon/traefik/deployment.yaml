apiVersion: v1
kind: Service
metadata:
  name: traefik
  namespace: traefik
  annotations: ${annotations}
spec:
  type: LoadBalancer
  # The announcing node uses only its own Pods. With Cluster, it would keep sending requests to a dead node until
  # Kubernetes marks that node's Pods as not ready, which takes 40 seconds or more.
  externalTrafficPolicy: Local
  allocateLoadBalancerNodePorts: false
  ipFamilyPolicy: ${ipFamilyPolicy}
  ipFamilies: ${ipFamilies}
  selector:
    app.kubernetes.io/name: traefik
    app.kubernetes.io/instance: pool
  ports:
  - {name: web, port: 80, targetPort: web, protocol: TCP}
  - {name: websecure, port: 443, targetPort: websecure, protocol: TCP}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traefik
  namespace: traefik
spec:
  replicas: ${replicas}
  strategy:
    rollingUpdate:
      # Half of the Pods cannot be scheduled while only one node is available.
      maxUnavailable: 50%
      maxSurge: 25%
  selector:
    matchLabels:
      app.kubernetes.io/name: traefik
      app.kubernetes.io/instance: pool
  template:
    metadata:
      labels:
        app.kubernetes.io/name: traefik
        app.kubernetes.io/instance: pool
    spec:
      # The address can fail over only to a node that already has a Pod. While only one node is available, half of the
      # Pods therefore wait for another. With a mere preference, they would all move to that node and stay there.
      topologySpreadConstraints:
      - maxSkew: ${maxSkew}
        minDomains: ${minDomains}
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: traefik
        matchLabelKeys: [pod-template-hash]
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: traefik
              topologyKey: kubernetes.io/hostname
