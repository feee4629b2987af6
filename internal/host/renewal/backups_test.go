package renewal

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/source"
)

func TestOnlyChosenWorkersGetBackups(t *testing.T) {
	s := Settings{CopyHolders: []string{"w1"}, Sources: source.Addresses{"w1": addresses("10.0.0.21")}}
	for _, c := range []struct {
		name, from string
		allowed    bool
	}{
		{"system:node:w1", "10.0.0.21:4000", true},
		{"system:node:w1", "10.0.0.99:4000", false},
		{"system:node:w2", "10.0.0.21:4000", false},
		{"w1", "10.0.0.21:4000", false},
	} {
		err := s.checkHolder(&x509.Certificate{Subject: pkix.Name{CommonName: c.name}}, c.from)
		if (err == nil) != c.allowed {
			t.Errorf("checkHolder(%s, %s) = %v; want it to be allowed: %t", c.name, c.from, err, c.allowed)
		}
	}
}
