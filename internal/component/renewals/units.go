package renewals

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	unitDir    = "/etc/systemd/system/"
	timerUnit  = "kubewright-renewal.timer"
	socketUnit = "kubewright-signer.socket"
)

// period returns the timer interval, which allows at least ten renewal attempts in the last third of a certificate's
// lifetime.
func period(validity time.Duration) time.Duration { return min(validity/30, 15*time.Minute) }

// timer returns the resources for the renewal service and the timer that starts it. program is the path of the
// Kubewright binary on the host, and validity is the lifetime of certificates.
func timer(program string, validity time.Duration) []resource.Resource {
	return activated("kubewright-renewal.service", fmt.Sprintf(`[Unit]
Description=Renew the certificates of the host
After=network-online.target time-sync.target

[Service]
Type=oneshot
ExecStart=%s host-renewal run
SyslogIdentifier=kubewright-renewal
TimeoutStartSec=15min
`, program), timerUnit, fmt.Sprintf(`[Unit]
Description=Renew the certificates of the host

[Timer]
# Soon after a boot: they may have expired while the host was off.
OnActiveSec=15s
OnUnitInactiveSec=%.0fs
AccuracySec=1s

[Install]
WantedBy=timers.target
`, period(validity).Seconds()))
}

// signer returns the resources for the socket on which a control plane node signs certificates for hosts without CA
// keys and sends backups to workers, and for the service that handles each connection. program is the path of the
// Kubewright binary on the host.
func signer(program string, granted permissions) []resource.Resource {
	return activated("kubewright-signer@.service", fmt.Sprintf(`[Unit]
Description=Sign a certificate, or send a backup
CollectMode=inactive-or-failed

[Service]
ExecStart=%s host-renewal sign
StandardInput=socket
StandardOutput=journal
SyslogIdentifier=kubewright-signer
# Keep systemd's messages about each connection out of the journal.
SyslogLevel=notice
LogLevelMax=notice
Slice=system.slice
RuntimeMaxSec=%.0f
CapabilityBoundingSet=
ProtectSystem=strict
`, program, copies.MaxTransferTime.Seconds()), socketUnit, fmt.Sprintf(`[Unit]
Description=Sign certificates, and send backups

[Socket]
ListenStream=%d
BindIPv6Only=both
Accept=yes
MaxConnections=16
MaxConnectionsPerSource=4
# A burst of connections must not turn it off.
TriggerLimitBurst=0
%s
[Install]
WantedBy=sockets.target
`, v1alpha1.SignerPort, addressFilter(granted)))
}

// addressFilter returns the lines that make systemd drop connections from unknown addresses before it starts a signer.
// It returns "" while any host may still connect from any address. systemd ignores the lines without cgroup BPF
// support.
func addressFilter(granted permissions) string {
	var lines strings.Builder
	clients := slices.AppendSeq(slices.Clone(granted.copyHolders), maps.Keys(granted.grants))
	slices.Sort(clients)
	for _, host := range slices.Compact(clients) {
		addresses, restricted := granted.sources[host]
		if !restricted {
			return ""
		}
		for _, a := range addresses {
			lines.WriteString("IPAddressAllow=" + a.String() + "\n")
		}
	}
	return "IPAddressDeny=any\n" + lines.String()
}

// activated returns the resources for a service and the timer or socket that starts it.
func activated(service, serviceText, by, byText string) []resource.Resource {
	file := files.NewFile(unitDir+by, byText)
	return []resource.Resource{files.NewFile(unitDir+service, serviceText), file,
		systemd.Unit{Name: by, Active: true, Enabled: true, RestartOn: []resource.ID{file.ID()}}}
}
