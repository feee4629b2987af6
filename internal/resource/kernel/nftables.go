package kernel

import (
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// NftablesRules are a file with rules of nftables, and a unit that loads them, at boot as well, and again when
// nftables.service took them away with all others. Tables are what the unit takes away when it ends, each with its
// family: "ip kubewright_endpoint". The file has to be of a kind that can be loaded twice. Nft is the path of the
// program.
func NftablesRules(nft, unit, description string, rules files.File, tables ...string) []resource.Resource {
	end := ""
	for _, t := range tables {
		end += "ExecStop=-" + nft + " delete table " + t + "\n"
	}
	text := files.NewFile("/etc/systemd/system/"+unit,
		`# Kubewright wrote this, and writes it again when it is changed here: put more beside it with "systemctl edit".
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
`+end+`
[Install]
WantedBy=multi-user.target
`)
	return []resource.Resource{rules, text,
		systemd.Unit{Name: unit, Active: true, Enabled: true, RestartOn: []resource.ID{text.ID()},
			ReloadOn: []resource.ID{rules.ID()}},
		NftablesTables{Unit: unit, Tables: tables}}
}
