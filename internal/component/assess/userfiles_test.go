package assess

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestWorldReadablePrivateKeyIsAWarning(t *testing.T) {
	for _, test := range []struct {
		header, mode string
		warnings     int
	}{
		{"PRIVATE KEY", "0644", 1},
		{"OPENSSH PRIVATE KEY", "0444", 1},
		{"PRIVATE KEY", "0640", 0},
		{"CERTIFICATE", "0644", 0},
	} {
		c := &cluster.Cluster{Files: []cluster.File{{Content: []byte("# ours\n-----BEGIN " + test.header + "-----\n"),
			File: v1alpha1.File{Source: "tls.pem", Path: "/etc/tls.pem", Mode: test.mode}}}}
		got := readableKeys(c)
		if len(got) != test.warnings || len(clustertest.Blocking(got)) > 0 {
			t.Errorf("a %s with mode %s causes %+v; want %d warnings", test.header, test.mode, got, test.warnings)
		}
	}
}
