package assess

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// readableKeys warns about the entries of files that put a private key where every user of a host can read it.
func readableKeys(c *cluster.Cluster) []plan.Finding {
	var findings []plan.Finding
	for _, f := range c.Files {
		worldReadable := f.Permissions()&0o004 != 0
		if worldReadable && redact.HasPrivateKey(f.Content) {
			findings = append(findings, plan.Finding{Severity: plan.Risky,
				Message: fmt.Sprintf("%s contains a private key, and every user of the hosts can read %s", f.Source,
					f.Path),
				Remedy: `Set mode: "0600" in its entry in files`})
		}
	}
	return findings
}
