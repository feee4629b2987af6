// Command agnhost provides the subcommands of upstream's agnhost that the cases use. The NetworkPolicy cases start it
// for each probe, and the other subcommands would make it initialize all Kubernetes API types every time.
package main

import (
	"os"

	"github.com/spf13/cobra"
	"k8s.io/kubernetes/test/images/agnhost/connect"
	"k8s.io/kubernetes/test/images/agnhost/dns"
	"k8s.io/kubernetes/test/images/agnhost/netexec"
	"k8s.io/kubernetes/test/images/agnhost/pause"
	"k8s.io/kubernetes/test/images/agnhost/porter"
	servehostname "k8s.io/kubernetes/test/images/agnhost/serve-hostname"
	testwebserver "k8s.io/kubernetes/test/images/agnhost/test-webserver"
)

func main() {
	root := &cobra.Command{Use: "agnhost"}
	root.AddCommand(connect.CmdConnect, dns.CmdDNSServerList, dns.CmdDNSSuffix, netexec.CmdNetexec, pause.CmdPause,
		porter.CmdPorter, servehostname.CmdServeHostname, testwebserver.CmdTestWebserver)
	if root.Execute() != nil {
		os.Exit(1)
	}
}
