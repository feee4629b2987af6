apiVersion: v1
kind: Secret
metadata:
  name: ${name}
  namespace: metallb-system
type: kubernetes.io/basic-auth
data:
  password: ${password}
