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
# The control plane also runs your workloads, as there are no other hosts.
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# Set internalAddresses: 203.0.113.11 is not assigned to this host, which has 10.0.2.15, so it is unknown how other hosts can reach it.
- {name: cp1, address: 203.0.113.11, roles: [control-plane, worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# Set internalAddresses: 203.0.113.12 is not assigned to this host, which has 10.0.2.15, so it is unknown how other hosts can reach it.
- {name: cp2, address: 203.0.113.12, roles: [control-plane, worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# Set internalAddresses: 203.0.113.13 is not assigned to this host, which has fd00::13, so it is unknown how other hosts can reach it.
- {name: cp3, address: 203.0.113.13, roles: [control-plane, worker]}
