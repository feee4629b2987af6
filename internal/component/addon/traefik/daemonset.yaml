# Traefik copies the addresses of this Service into the status of Ingresses and Gateways. Its class keeps load balancer
# controllers away, and Kubewright writes the nodes' addresses into its status.
apiVersion: v1
kind: Service
metadata:
  name: traefik-hosts
  namespace: traefik
spec:
  type: LoadBalancer
  loadBalancerClass: kubewright.dev/host-ports
  allocateLoadBalancerNodePorts: false
  selector:
    app.kubernetes.io/name: traefik
    app.kubernetes.io/instance: hosts
  ports:
  - {name: web, port: 80, targetPort: web, protocol: TCP}
  - {name: websecure, port: 443, targetPort: websecure, protocol: TCP}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: traefik
  namespace: traefik
spec:
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/name: traefik
      app.kubernetes.io/instance: hosts
  template:
    metadata:
      labels:
        app.kubernetes.io/name: traefik
        app.kubernetes.io/instance: hosts
    spec:
