# Calico's images, with the paths, users and commands of upstream's, so that the same manifests run either. Without cgo there is no
# eBPF data plane. go.mod repeats upstream's replacements; the API is its published module, since upstream's module lacks ./api.
module: github.com/projectcalico/calico
licence: Apache-2.0
declared: {file: charts/calico/values.yaml, text: "version: ${version}"}
build:
  ldflags:
  - -X github.com/projectcalico/calico/node/pkg/lifecycle/startup.VERSION=${version}
  - -X github.com/projectcalico/calico/node/buildinfo.GitVersion=${version}
  - -X github.com/projectcalico/calico/node/buildinfo.GitRevision=${commit}
  - -X github.com/projectcalico/calico/node/buildinfo.BuildDate=${date}
  - -X github.com/projectcalico/calico/typha/pkg/buildinfo.GitVersion=${version}
  - -X github.com/projectcalico/calico/typha/pkg/buildinfo.GitRevision=${commit}
  - -X github.com/projectcalico/calico/typha/pkg/buildinfo.BuildDate=${date}
  # main.VERSION, and the same in the copies of mains that share a binary.
  - -X main.VERSION=${version}
  - -X kubewright.dev/distro/calico/generated/calico-shared/main_calico.VERSION=${version}
  - -X kubewright.dev/distro/calico/generated/calico-shared/main_calico_ipam.VERSION=${version}
  - -X kubewright.dev/distro/calico/generated/calico-shared/main_install.VERSION=${version}
  - -X kubewright.dev/distro/calico/generated/calico-shared/main_kube_controllers.VERSION=${version}
programs:
# Apart from Typha: packages register their metrics when a binary starts, so each would report the other's as zero.
- name: node
  path: usr/libexec/calico/node
  commands:
  - {name: calico-node, package: github.com/projectcalico/calico/node/cmd/calico-node, version: [-v]}
  - {name: mountns, package: github.com/projectcalico/calico/node/cmd/mountns, noVersion: true}
  - {name: tunnel-routes, package: ./tunnelroutes, noVersion: true}
- name: calico-shared
  path: usr/libexec/calico/shared
  commands:
  - {name: calico, package: github.com/projectcalico/calico/cni-plugin/cmd/calico, version: [-v]}
  - {name: calico-ipam, package: github.com/projectcalico/calico/cni-plugin/cmd/calico, version: [-v]}
  - {name: install, package: github.com/projectcalico/calico/cni-plugin/cmd/install, noVersion: true}
  - {name: kube-controllers, package: github.com/projectcalico/calico/kube-controllers/cmd/kube-controllers, version: [-version]}
  - {name: calico-typha, package: github.com/projectcalico/calico/typha/cmd/calico-typha, version: [--version]}
# Small, since upstream's readiness probe gives it one second.
- name: check-status
  path: usr/bin/check-status
  package: github.com/projectcalico/calico/kube-controllers/cmd/check-status
  version: [-v]
images:
- name: docker.io/calico/node
  tag: ${version}
  layers: [static, calico-tools]
  programs: [node]
  links: {usr/bin/calico-node: node, usr/bin/mountns: node, usr/bin/tunnel-routes: node}
  command: [start_runit]
  env: [SVDIR=/etc/service/enabled]
  files:
  - &licence {path: licenses/LICENSE, upstream: LICENSE.md}
  - {path: etc/calico, upstream: node/filesystem/etc/calico}
  - {path: etc/calico/confd, upstream: confd/etc/calico/confd}
  - {path: etc/service, upstream: node/filesystem/etc/service, executable: true}
  - {path: usr/sbin, upstream: node/filesystem/sbin, executable: true}
  - {path: usr/bin/sh, link: bash}
  - {path: usr/bin/which, link: which.debianutils}
  - path: usr/bin/birdcl
    executable: true
    content: |
      #!/bin/sh
      exec birdc -s /var/run/calico/bird.ctl "$@"
  - path: usr/bin/birdcl6
    executable: true
    content: |
      #!/bin/sh
      exec birdc6 -s /var/run/calico/bird6.ctl "$@"
  # Only Calico's fork of BIRD has krt_tunnel. Upstream's filter becomes a function that returns the tunnel of a route. BIRD keeps
  # routes that have one from the kernel, and tunnel-routes installs them.
  - path: etc/calico/confd/templates/bird_ipam.cfg.template
    upstream: confd/etc/calico/confd/templates/bird_ipam.cfg.template
    edits:
    - {old: "filter calico_kernel_programming {", new: "function calico_tunnel() {"}
    - {old: "krt_tunnel = ", new: "return "}
    - old: |
        accept;                                  {{- /* Destination is not in any ipPool, accept  */}}
        }
      new: |
        return "";
        }

        # Changed by Kubewright: the service tunnel-routes installs the routes of calico_tunnel_routes.
        filter calico_kernel_programming {
          if calico_tunnel() != "" && source = RTS_BGP then reject;
          accept;
        }

        filter calico_tunnel_routes {
          if calico_tunnel() != "" && source = RTS_BGP then accept;
          reject;
        }
  - path: etc/service/available/tunnel-routes/run
    executable: true
    content: |
      #!/bin/sh
      exec 2>&1
      exec tunnel-routes
  - path: etc/rc.local
    upstream: node/filesystem/etc/rc.local
    executable: true
    edits:
    - {old: "cp -a /etc/service/available/confd ", new: "cp -a /etc/service/available/confd /etc/service/available/tunnel-routes "}
# "install" copies the rest of /opt/cni/bin to the host, following links. Hosts have the other plugins of upstream's image already.
- name: docker.io/calico/cni
  tag: ${version}
  layers: [static]
  programs: [calico-shared]
  links: {opt/cni/bin/calico: calico-shared, opt/cni/bin/calico-ipam: calico-shared, opt/cni/bin/install: calico-shared}
  command: [/opt/cni/bin/install]
  files: [*licence]
- name: docker.io/calico/kube-controllers
  tag: ${version}
  layers: [static]
  programs: [calico-shared, check-status]
  links: {usr/bin/kube-controllers: calico-shared}
  entrypoint: [/usr/bin/kube-controllers]
  user: "999"
  files:
  - *licence
  - {path: status/status.json, owner: 999}
  - {path: profiles/cpu.pprof, owner: 999}
  - {path: profiles/mem.pprof, owner: 999}
- name: docker.io/calico/typha
  tag: ${version}
  layers: [static]
  programs: [calico-shared]
  links: {usr/bin/calico-typha: calico-shared}
  command: [/usr/bin/calico-typha]
  user: "999"
  files:
  - *licence
  - {path: etc/calico/typha.cfg, upstream: typha/docker-image/typha.cfg}
