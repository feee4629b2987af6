module: github.com/rancher/local-path-provisioner
licence: Apache-2.0
build:
  ldflags: ["-X main.VERSION=${version}"]
programs:
- name: local-path-provisioner
  package: github.com/rancher/local-path-provisioner
  path: usr/bin/local-path-provisioner
  version: [--version]
images:
- name: docker.io/rancher/local-path-provisioner
  tag: ${version}
  layers: [static]
  programs: [local-path-provisioner]
  command: [/usr/bin/local-path-provisioner]
# The provisioner's helper Pods create and delete volumes with shell scripts. The tag names the version in Debian 13.
- name: docker.io/library/busybox
  tag: 1.37.0-glibc
  licence: GPL-2.0-only
  layers: [static, busybox]
  command: [sh]
