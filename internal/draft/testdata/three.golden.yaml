# A cluster file of Kubewright. "kubewright explain" says what else there is,
# "kubewright validate" what is wrong, "kubewright plan" what would be done.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
# endpoint.name, which is fixed at creation, is api.NAME.internal by default.
name: home
ssh: {user: admin}
hosts:
# Of 3 control planes, 1 may fail.
# They carry what you run, too: there is nobody else to.
- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane, worker]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane, worker]}
