package registry

import "github.com/kubewright/kubewright/api/v1alpha1"

const (
	// Unit is that of the registry. Users start collectUnit themselves.
	Unit        = "kubewright-registry.service"
	collectUnit = "kubewright-registry-gc.service"
	runDir      = "/run/kubewright-registry"
	// user is not a dynamic one, since that can own no directory outside of /var/lib/private.
	user = "nobody"
)

// handOver copies what only root may read to where only the service can. LoadCredential needs systemd 247, and a
// restart for each new certificate.
const handOver = "+/bin/cp --remove-destination --no-preserve=mode " + certificatePath + ".key " + certificatePath +
	".crt " + usersPath + " " + runDir

func service(r v1alpha1.OwnRegistry) string {
	return `# Kubewright wrote this, and writes it again when it is changed here: add to it with "systemctl edit".
[Unit]
Description=Image registry of the cluster
After=network-online.target
RequiresMountsFor=` + r.DataDir + `
StartLimitIntervalSec=0

[Service]
ExecStartPre=` + handOver + `
ExecStart=` + ownProgram + ` host-registry serve ` + settingsPath + `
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

// collectService stops the registry, and starts it again however the collection ends.
func collectService(r v1alpha1.OwnRegistry) string {
	return `[Unit]
Description=Free the disk space of images that were deleted from the registry
Conflicts=` + Unit + `
Before=` + Unit + `

[Service]
Type=oneshot
ExecStart=` + ownProgram + ` host-registry collect ` + settingsPath + `
ExecStopPost=+/bin/systemctl --no-block --job-mode=ignore-requirements start ` + Unit + `
` + sandbox(r)
}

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
