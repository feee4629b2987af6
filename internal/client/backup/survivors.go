package backup

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// MatchSurvivors checks the origin of a backup whose signer is unknown. A worker can forge a signed backup, because the
// recipients are public, but cannot have put the private key of the cluster's CA into it. trusted holds the content of
// ca.crt on each surviving node, by name. One node that trusts another CA is enough to refuse the backup, because the
// forger controls the file on its own node.
func (a *Archive) MatchSurvivors(trusted map[string]string) error {
	key := a.Files[a.Keys.Directory+"/"+pki.Kubernetes+".key"].Content
	var differing []string
	for _, node := range slices.Sorted(maps.Keys(trusted)) {
		if !hasCertificateOf([]byte(trusted[node]), key) {
			differing = append(differing, node)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return fmt.Errorf("backup %s rejected: its CA key does not match ca.crt on %d of %d surviving nodes (%s). It is "+
		"forged, belongs to another cluster, or was taken before a CA rotation", a.Name, len(differing), len(trusted),
		words.Join(differing, 5))
}

// hasCertificateOf reports whether a PEM file, which has several certificates during a rotation, has that of a key.
func hasCertificateOf(certificates, key []byte) bool {
	for block, rest := pem.Decode(certificates); block != nil; block, rest = pem.Decode(rest) {
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), key); err == nil {
			return true
		}
	}
	return false
}
