package registry

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	// Unit runs the registry. collectUnit runs garbage collection, and is started only by the user.
	Unit        = "kubewright-registry.service"
	collectUnit = "kubewright-registry-gc.service"
	runDir      = "/run/kubewright-registry"
	// user is a static user, because a dynamic user cannot own directories outside /var/lib/private.
	user = "nobody"
)

// handOver is the command that copies root-only credentials to a directory that only the service can read.
// LoadCredential would need systemd 247, and a restart for each new certificate.
const handOver = "+/bin/cp --remove-destination --no-preserve=mode " + certificatePath + ".key " + certificatePath +
	".crt " + registry.UsersPath + " " + runDir

// service returns the systemd unit that runs the registry.
func service(r v1alpha1.OwnRegistry) string {
	return files.Header + `: add to it with "systemctl edit".
[Unit]
Description=Image registry of the cluster
After=network-online.target
RequiresMountsFor=` + r.DataDir + `
StartLimitIntervalSec=0

[Service]
ExecStartPre=` + handOver + `
ExecStart=` + ownProgram + ` host-registry serve ` + registry.SettingsPath + `
ExecReload=` + handOver + `
KillMode=mixed
Restart=always
RestartSec=1
LimitNOFILE=65536
` + sandbox(r) + `
[Install]
WantedBy=multi-user.target
`
}

// collectService returns the garbage collection unit. It stops the registry, and restarts it whether or not the
// collection succeeds.
func collectService(r v1alpha1.OwnRegistry) string {
	return `[Unit]
Description=Free the disk space of images that were deleted from the registry
Conflicts=` + Unit + `
Before=` + Unit + `

[Service]
Type=oneshot
ExecStart=` + ownProgram + ` host-registry collect ` + registry.SettingsPath + `
ExecStopPost=+/bin/systemctl --no-block --job-mode=ignore-requirements start ` + Unit + `
` + sandbox(r)
}

// sandbox returns the directives that confine both registry units to an unprivileged user and the data directory.
func sandbox(r v1alpha1.OwnRegistry) string {
	return `
User=` + user + `
RuntimeDirectory=kubewright-registry
RuntimeDirectoryMode=0700
ReadWritePaths=` + r.DataDir + `
AmbientCapabilities=CAP_NET_BIND_SERVICE
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
NoNewPrivileges=yes
PrivateDevices=yes
ProtectControlGroups=yes
ProtectKernelTunables=yes
ProtectSystem=strict
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=yes
`
}
