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
# With etcd on other hosts, 3 control plane nodes tolerate the loss of 2.
- {name: "cp[1-3]", address: "10.0.0.[11-13]", roles: [control-plane]}
# 5 etcd members tolerate the loss of 2.
- {name: "etcd[1-5]", address: "10.0.0.[31-35]", roles: [etcd]}
- {name: "w[001-600]", address: 10.0.1.1-10.0.3.88, roles: [worker]}
kubelet: {kubeReserved: {cpu: "1", memory: 2Gi}, maxPods: 60}
network: {nodeMask: 25, podRanges: [10.240.0.0/12]}
