# A cluster file of Kubewright. "kubewright explain" says what else there is,
# "kubewright validate" what is wrong, "kubewright plan" what would be done.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name, which is fixed at creation, is api.NAME.internal by default.
name: home
# Hosts are logged in to as ~/.ssh/config says, or as root. Any user who may use
# sudo will do.
#ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
# One control plane: when it is down, nothing can be changed in the cluster.
# With three, one may fail.
# They carry what you run, too: there is nobody else to.
- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}
