# A cluster file of Kubewright. "kubewright explain" says what else there is,
# "kubewright validate" what is wrong, "kubewright plan" what would be done.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name, which is fixed at creation, is api.NAME.internal by default.
name: prod
# Another version is an upgrade.
kubernetesVersion: v1.37.1
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# Of 3 control planes, 1 may fail.
- {name: m1, address: 198.18.0.11, roles: [control-plane]}
- {name: m2, address: 198.18.0.12, roles: [control-plane]}
- {name: m3, address: 198.18.0.13, roles: [control-plane]}
# Ranges will do: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
- {name: m4, address: 198.18.0.14, roles: [worker]}
- {name: m5, address: 198.18.0.15, roles: [worker]}
