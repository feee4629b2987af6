# No overlay: your routers have a route to each node's Pod CIDR. "kubewright network routes" prints the routes.
#
# Differences from a setup from scratch:
# - containerd and CNI replace Docker or rkt on the bridge cbr0, and the API requires TLS: Kubernetes removed those.
# - Insecure registries are listed by name, because containerd accepts no CIDRs; see docs/configure/mirrors.md.
# - OS updates are not automatic, so that nodes are drained first; see "kubewright node reboot --help".
# - Cloud controllers and network storage depend on your site: set cloudProvider, and list them under charts.
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: routed
kubernetesVersion: v1.37.3
ssh: {user: root, key: ~/.ssh/id_ed25519}
hosts:
- {name: "cp[1-3]", address: "192.0.2.[11-13]", roles: [control-plane]}
- {name: "worker[01-20]", address: "192.0.2.[21-40]", roles: [worker]}
network:
  plugin: routed
  podRanges: [10.244.0.0/16]
  nodeMask: 26         # 64 addresses per node, for up to 1,024 nodes
  mtu: 1460            # by default, that of the hosts' interfaces
  masquerade: false    # your edge router masquerades outbound traffic
kubelet: {maxPods: 30}
