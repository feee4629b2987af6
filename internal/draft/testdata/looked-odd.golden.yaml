# A cluster file of Kubewright. "kubewright explain" says what else there is,
# "kubewright validate" what is wrong, "kubewright plan" what would be done.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name, which is fixed at creation, is api.NAME.internal by default.
name: prod
# Hosts are logged in to as ~/.ssh/config says, or as root. Any user who may use
# sudo will do.
#ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# Of 3 control planes, 1 may fail.
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# 203.0.113.12 is none of its own addresses: it has 192.168.7.12, fd00::12.
- {name: cp1, address: 203.0.113.12, internalAddresses: [192.168.7.12], roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It has several addresses: fd00::13, 10.0.0.13, 10.9.0.13.
- {name: cp2, address: node3.example.com, internalAddresses: [10.0.0.13], roles: [control-plane]}
# Unreachable: 10.0.0.14:22: no route to host. Is it on?
- {name: cp3, address: 10.0.0.14, roles: [control-plane]}
# Ranges will do: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It belongs to the cluster old (2c4e) already; "kubewright reset" with that cluster's file makes it free.
- {name: w2, address: 10.0.0.15, roles: [worker]}
# My Linux name: other # [31m, Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It already runs docker.service, kubelet.service; a cluster wants fresh hosts.
- {name: w3, address: 10.0.0.16, roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: seven, address: node7.example.com, roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
# It came first, and is too small for that: a control plane needs 2 CPUs and 1.66GiB of memory.
- {name: w4, address: 10.0.0.11, roles: [worker]}
