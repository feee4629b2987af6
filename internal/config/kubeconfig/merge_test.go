package kubeconfig

import (
	"bytes"
	"encoding/pem"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

func newCA(t *testing.T) []byte {
	t.Helper()
	a, err := pki.NewCA("kubernetes", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a.Certificate
}

func TestMergeKubeconfigAfterRotation(t *testing.T) {
	old := newCA(t)
	next := newCA(t)
	block, _ := pem.Decode(old)
	former := []string{resource.DigestOf(block.Bytes)}
	for name, c := range map[string]struct {
		known, now []byte
		former     []string
		same       bool
	}{
		"rotation started":            {old, slices.Concat(next, old), nil, true},
		"rotation finished":           {slices.Concat(old, next), next, nil, true},
		"whole rotation missed":       {old, next, former, true},
		"another cluster":             {newCA(t), next, former, false},
		"existing entry without a CA": {nil, next, former, false},
	} {
		got, err := merge(New("prod", "jane", "", c.known, nil, nil),
			New("prod", "jane", "", c.now, nil, nil), c.former)
		if (err == nil) != c.same || (c.same && !bytes.Equal(got.Clusters["prod"].CertificateAuthorityData, c.now)) {
			t.Errorf("%s: merge() = %v; want success with the current CA: %t", name, err, c.same)
		}
	}
}
