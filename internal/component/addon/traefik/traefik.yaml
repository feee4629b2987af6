# The objects of both modes. The Gateway API definitions and the ClusterRole are in upstream.yaml.
apiVersion: v1
kind: Namespace
metadata:
  name: traefik
  # Apart from host ports, the Pods meet the restricted Pod Security Standard.
  labels:
    pod-security.kubernetes.io/audit: ${podSecurity}
    pod-security.kubernetes.io/enforce: ${podSecurity}
    pod-security.kubernetes.io/warn: ${podSecurity}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: traefik
  namespace: traefik
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: traefik
subjects:
- kind: ServiceAccount
  name: traefik
  namespace: traefik
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
spec:
  controller: traefik.io/ingress-controller
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: traefik
spec:
  controllerName: traefik.io/gateway-controller
---
# An HTTPS listener needs a certificate, so users declare it in a Gateway of their own.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: traefik
  namespace: traefik
spec:
  gatewayClassName: traefik
  listeners:
  - name: http
    protocol: HTTP
    port: 80
    allowedRoutes:
      namespaces:
        from: All
