# Kubewright cluster file. "kubewright explain" describes all fields,
# "kubewright validate" checks this file, "kubewright plan" previews changes.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name defaults to api.NAME.internal and is fixed at creation.
name: prod
# To upgrade, change this version and apply.
kubernetesVersion: v1.37.1
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# 3 control plane nodes tolerate the loss of 1.
- {name: m1, address: 198.18.0.11, roles: [control-plane]}
- {name: m2, address: 198.18.0.12, roles: [control-plane]}
- {name: m3, address: 198.18.0.13, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
- {name: m4, address: 198.18.0.14, roles: [worker]}
- {name: m5, address: 198.18.0.15, roles: [worker]}
