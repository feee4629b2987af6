# Kubewright's own: it enforces NetworkPolicies with the policy controller of kube-router.
module: kubewright.dev/distro/policy
licence: Apache-2.0
build:
  ldflags: ["-X main.version=${version}"]
programs:
- {name: kubewright-policy, package: ., path: kubewright-policy, version: [--version]}
images:
- name: kubewright.dev/kubewright-policy
  tag: ${version}
  layers: [static, netfilter]
  programs: [kubewright-policy]
  entrypoint: [/kubewright-policy]
