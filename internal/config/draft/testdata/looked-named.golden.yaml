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
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
# This host is too small: a control plane node needs 2 CPUs and 1.66GiB of memory.
- {name: cp, address: 10.0.0.11, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
