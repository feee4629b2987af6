package cli

import (
	"strings"
	"testing"
)

func TestCertificatesUsage(t *testing.T) {
	for args, want := range map[string]string{
		"rotate": "select a key", "rotate --ca root": "kubernetes, etcd, front-proxy, kubelet",
		"rotate --all --yes": "--yes requires --apply", "rotate --encryption -f none.yaml": "none.yaml",
		"distrust --encryption": "unknown flag", "forget --ca etcd": "one of kubernetes, front-proxy",
	} {
		if _, err := runCLI(strings.Fields("certs " + args)...); exitCode(err) != exitUsage ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
