# Kubewright cluster file. "kubewright explain" describes all fields,
# "kubewright validate" checks this file, "kubewright plan" previews changes.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name defaults to api.NAME.internal and is fixed at creation.
name: home
ssh: {user: admin}
hosts:
# 3 control plane nodes tolerate the loss of 1.
# The control plane also runs your workloads, as there are no other hosts.
- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane, worker]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane, worker]}
