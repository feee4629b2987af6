# Traefik without the web pages of its dashboard, which its Go module does not contain.
module: github.com/traefik/traefik/v3
licence: MIT
build:
  ldflags:
  - -X github.com/traefik/traefik/v3/pkg/version.Version=${number}
  - -X github.com/traefik/traefik/v3/pkg/version.BuildDate=${date}
programs:
- {name: traefik, package: github.com/traefik/traefik/v3/cmd/traefik, path: usr/local/bin/traefik, version: [version]}
images:
- name: docker.io/library/traefik
  tag: ${version}
  layers: [static, busybox]
  programs: [traefik]
  entrypoint: [/entrypoint.sh]
  command: [traefik]
  files:
  - {path: licenses/LICENSE, upstream: LICENSE.md}
  # As in upstream's image, the arguments are Traefik's flags, one of its subcommands, or any other command.
  - path: entrypoint.sh
    executable: true
    content: |
      #!/bin/sh
      case "$1" in
      -* | healthcheck | version) exec traefik "$@" ;;
      *) exec "$@" ;;
      esac
