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
# They carry no etcd: of 3 control planes, 2 may fail.
- {name: "cp[1-3]", address: "10.0.0.[11-13]", roles: [control-plane]}
# Of 5 members of etcd, 2 may fail.
- {name: "etcd[1-5]", address: "10.0.0.[31-35]", roles: [etcd]}
- {name: "w[001-600]", address: 10.0.1.1-10.0.3.88, roles: [worker]}
kubelet: {kubeReserved: {cpu: "1", memory: 2Gi}, maxPods: 60}
network: {nodeMask: 25, podRanges: [10.240.0.0/12]}
