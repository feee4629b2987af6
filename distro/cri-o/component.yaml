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
# These adapt CRI-O to conmon-rs v1.2.3, which go.mod pins. CRI-O v1.38.0 has the same changes.
edits:
- {file: &pod internal/oci/runtime_pod.go, old: '&conmonClient.Heaptrack', new: conmonClient.Heaptrack}
- {file: *pod, old: '&conmonClient.Tracing', new: conmonClient.Tracing}
- {file: *pod, old: 'Version(ctx, &conmonClient.VersionConfig{Verbose: false})', new: Version(ctx)}
- {file: *pod, old: ExecSyncConfig, new: ExecSyncContainerConfig}
- {file: *pod, old: ExecContainerResult, new: ExecSyncContainerResult}
- {file: *pod, old: uint64(timeout), new: time.Duration(timeout) * time.Second}
- {file: *pod, old: ShutdownContext, new: Shutdown}
- {file: *pod, old: KillContext, new: Kill}
- {file: *pod, old: '*conmonClient.In', new: io.ReadCloser}
- {file: *pod, old: '*conmonClient.Out', new: io.WriteCloser}
- {file: *pod, old: '&conmonClient.In{ReadCloser: io.NopCloser(inputStream)}', new: io.NopCloser(inputStream)}
- {file: *pod, old: '&conmonClient.Out{WriteCloser: outputStream}', new: outputStream}
- {file: *pod, old: '&conmonClient.Out{WriteCloser: errorStream}', new: errorStream}
- {file: *pod, old: AttachConfig, new: AttachContainerConfig}
- {file: *pod, old: 'Tty:', new: 'Terminal:'}
