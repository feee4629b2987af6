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
# They carry what you run, too: there is nobody else to.
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It is not known by which address others reach it: 203.0.113.11 is none of its own, it has 10.0.2.15. Say internalAddresses.
- {name: cp1, address: 203.0.113.11, roles: [control-plane, worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It is not known by which address others reach it: 203.0.113.12 is none of its own, it has 10.0.2.15. Say internalAddresses.
- {name: cp2, address: 203.0.113.12, roles: [control-plane, worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
# It is not known by which address others reach it: 203.0.113.13 is none of its own, it has fd00::13. Say internalAddresses.
- {name: cp3, address: 203.0.113.13, roles: [control-plane, worker]}
