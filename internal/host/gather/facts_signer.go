package gather

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// signer returns the host's settings for signing other hosts' certificates. A damaged file counts as empty, so that
// apply can replace it.
func (g *gatherer) signer() facts.Signer {
	var s facts.Signer
	if json.Unmarshal([]byte(g.text(facts.RenewalFile)), &s) != nil {
		return facts.Signer{}
	}
	return s
}
