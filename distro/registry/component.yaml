module: github.com/distribution/distribution/v3
licence: Apache-2.0
build:
  ldflags: ["-X github.com/distribution/distribution/v3/version.version=${version}"]
programs:
- {name: registry, package: ., path: usr/local/bin/registry, version: [--version], host: true}
