package gather

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// RenewalFile holds a host's settings for certificate renewal.
const RenewalFile = resource.Dir + "/renewal.json"

// signer returns the host's settings for signing other hosts' certificates. A damaged file counts as empty, so that
// apply can replace it.
func (g *gatherer) signer() facts.Signer {
	var s facts.Signer
	if json.Unmarshal([]byte(g.text(RenewalFile)), &s) != nil {
		return facts.Signer{}
	}
	return s
}
