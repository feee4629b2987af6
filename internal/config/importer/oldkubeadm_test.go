package importer

import (
	"strings"
	"testing"
)

func TestOldKubeadmConfigurationIsExplainedFirst(t *testing.T) {
	r := convert(t, Input{File: "kubeadm.yaml",
		Content: []byte("apiVersion: kubeadm.k8s.io/v1alpha1\nkind: MasterConfiguration\nkubernetesVersion: v1.9.0\n")})

	first := r.Notes[0]
	if !strings.HasPrefix(first, "Nothing of the MasterConfiguration was imported") || !strings.Contains(first, "v1beta4") {
		t.Errorf("the first note is %q; want that nothing was imported, and the versions that can be read", first)
	}
}
