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
# 203.0.113.12 is not assigned to this host, which has 192.168.7.12, fd00::12.
- {name: cp1, address: 203.0.113.12, internalAddresses: [192.168.7.12], roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# This host has several addresses: fd00::13, 10.0.0.13, 10.9.0.13.
- {name: cp2, address: node3.example.com, internalAddresses: [10.0.0.13], roles: [control-plane]}
# Unreachable: 10.0.0.14:22: no route to host. Is it on?
- {name: cp3, address: 10.0.0.14, roles: [control-plane]}
# Ranges work too: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# This host already belongs to cluster old (2c4e); a new cluster needs fresh hosts.
- {name: w2, address: 10.0.0.15, roles: [worker]}
# My Linux name: other # [31m, Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# This host already runs docker.service, kubelet.service; a new cluster needs fresh hosts.
- {name: w3, address: 10.0.0.16, roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: seven, address: node7.example.com, roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
# This host was listed first, but is too small for the control plane: a control plane node needs 2 CPUs and 1.66GiB of memory.
- {name: w4, address: 10.0.0.11, roles: [worker]}
