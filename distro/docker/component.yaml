# The CRI of Docker. Docker itself is a host image (debian-13-docker.yaml).
module: github.com/Mirantis/cri-dockerd
licence: Apache-2.0
build:
  ldflags:
  - -X github.com/Mirantis/cri-dockerd/cmd/version.Version=${version}
  - -X github.com/Mirantis/cri-dockerd/cmd/version.GitCommit=${commit}
programs:
- {name: cri-dockerd, package: github.com/Mirantis/cri-dockerd, path: usr/local/bin/cri-dockerd, version: [--version], host: true}
