# MetalLB's images, with the paths of upstream's. The speaker image lacks the helpers for FRR, which layer 2 mode does
# not use.
module: go.universe.tf/metallb
licence: Apache-2.0
declared: {file: internal/version/version.go, text: "\tversion   = \"${number}\""}
programs:
- name: metallb
  path: usr/libexec/metallb
  commands:
  - {name: controller, package: go.universe.tf/metallb/controller, noVersion: true}
  - {name: speaker, package: go.universe.tf/metallb/speaker, noVersion: true}
images:
- name: quay.io/metallb/controller
  tag: ${version}
  layers: [static]
  programs: [metallb]
  links: {controller: metallb}
  entrypoint: [/controller]
- name: quay.io/metallb/speaker
  tag: ${version}
  layers: [static]
  programs: [metallb]
  links: {speaker: metallb}
  entrypoint: [/speaker]
