# Static, with seccomp; the C library and libseccomp come from the machine that builds. conmon is a host image
# (debian-12-cri-o.yaml). crio-import is our own: CRI-O can only pull.
module: github.com/cri-o/cri-o
licence: Apache-2.0 AND LGPL-2.1-only AND LGPL-2.1-or-later
build:
  cgo: true
  tags: [containers_image_openpgp, containers_image_ostree_stub, exclude_graphdriver_btrfs, seccomp, selinux, apparmor, netgo, osusergo]
  ldflags: ["-X github.com/cri-o/cri-o/internal/version.buildDate=${date}", -linkmode external, -extldflags -static]
requires: {programs: [gcc, pkg-config], libraries: [c, seccomp], packages: [gcc, libc6-dev, libseccomp-dev, pkg-config]}
programs:
- {name: crio, package: github.com/cri-o/cri-o/cmd/crio, path: usr/local/bin/crio, version: [--version], host: true}
- {name: crio-import, package: ./crio-import, path: usr/local/bin/crio-import, noVersion: true, host: true}
- {name: pinns, c: pinns/src/pinns.c, cflags: [-std=c99, pinns/src/sysctl.c], path: usr/local/bin/pinns, noVersion: true, host: true}
