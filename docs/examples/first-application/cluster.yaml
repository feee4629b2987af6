# cluster.yaml
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: tutorial
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: cp1, address: 192.0.2.11, roles: [control-plane]}
- {name: "worker[1-3]", address: "192.0.2.[12-14]", roles: [worker]}
addons:
  localStorage: {enabled: true}
  loadBalancer: {addresses: [192.0.2.100-192.0.2.110]}
  ingress: {enabled: true, address: 192.0.2.100}
manifests:
- {name: web, path: web, namespace: web, timeout: 2m}
