package firewall

import (
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// NftablesRules returns the resources for an nftables rules file and a unit that loads it. The unit also runs at boot,
// and after nftables.service has flushed the ruleset. The file must be safe to load twice.
//
// nft is the path of the nft binary. tables lists the tables that the unit deletes when it stops, each with its family:
// "ip kubewright_endpoint".
func NftablesRules(nft, unit, description string, rules files.File, tables ...string) []resource.Resource {
	stopLines := ""
	for _, t := range tables {
		stopLines += "ExecStop=-" + nft + " delete table " + t + "\n"
	}

	unitFile := files.NewFile("/etc/systemd/system/"+unit,
		files.Header+`: put more beside it with "systemctl edit".
[Unit]
Description=`+description+`
After=nftables.service firewalld.service ufw.service
PartOf=nftables.service
ReloadPropagatedFrom=nftables.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=`+nft+` -f `+rules.Path+`
ExecReload=`+nft+` -f `+rules.Path+`
`+stopLines+`
[Install]
WantedBy=multi-user.target
`)
	return []resource.Resource{rules, unitFile,
		systemd.Unit{Name: unit, Active: true, Enabled: true, RestartOn: []resource.ID{unitFile.ID()},
			ReloadOn: []resource.ID{rules.ID()}},
		NftablesTables{Unit: unit, Tables: tables}}
}
