apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 192.0.2.11, roles: [control-plane, worker]}
network:
  flannel: {backend: wireguard, directRouting: true, port: 70000}
  masquerade: false
