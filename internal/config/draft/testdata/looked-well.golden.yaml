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
# 3 control plane nodes tolerate the loss of 1.
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: alpha, address: 10.0.0.11, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: beta.example.com, address: 10.0.0.12, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: gamma, address: 10.0.0.13, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: delta, address: 10.0.0.21, roles: [worker]}
