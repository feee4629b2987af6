# Kubewright cluster file. "kubewright explain" describes all fields,
# "kubewright validate" checks this file, "kubewright plan" previews changes.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name defaults to api.NAME.internal and is fixed at creation.
name: prod
# SSH logins use the settings in ~/.ssh/config, or the user root. Any user with
# sudo rights also works.
#ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# One control plane node: while it is down, the cluster cannot be changed.
# Three control plane nodes tolerate the loss of one.
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
- {name: w1, address: 10.0.0.12, roles: [worker]}
- {name: w2, address: 10.0.0.13, roles: [worker]}
- {name: w3, address: 10.0.0.21, roles: [worker]}
