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
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
# It is too small: a control plane needs 2 CPUs and 1.66GiB of memory.
- {name: cp, address: 10.0.0.11, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 4 CPUs, 16GiB of memory.
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
# Ranges will do: {name: "w[4-9]", address: "198.51.100.[4-9]", roles: [worker]}
# Debian GNU/Linux 12 (bookworm), Linux 6.1.0-18-amd64, amd64, 1 CPU, 1GiB of memory.
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
