module: helm.sh/helm/v4
licence: Apache-2.0
build:
  ldflags:
  - -X helm.sh/helm/v4/internal/version.version=${version}
  - -X helm.sh/helm/v4/internal/version.gitCommit=${commit}
programs:
- {name: helm, package: helm.sh/helm/v4/cmd/helm, path: usr/local/bin/helm, version: [version], host: true}
