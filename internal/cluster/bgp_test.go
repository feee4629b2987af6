package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestBGPPasswordMustFitTCPMD5(t *testing.T) {
	spec := &v1alpha1.Cluster{}
	spec.Addons.LoadBalancer.BGPPeers = []v1alpha1.BGPPeer{{Address: "192.0.2.1"},
		{Address: "192.0.2.2", PasswordFile: "password"}}
	load := func(password string) (*Cluster, error) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "password"), []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return Load(t.Context(), spec, dir)
	}

	longest := strings.Repeat("x", 80)
	if c, err := load(longest); err != nil || !slices.Equal(c.Passwords(), []string{longest}) {
		t.Errorf("Load() has the passwords %q, %v; want the one in the file", c.Passwords(), err)
	}
	const want = "addons.loadBalancer.bgpPeers[1].passwordFile: the password is longer than 80 bytes, the limit of TCP MD5"
	if _, err := load(longest + "x"); err == nil || err.Error() != want {
		t.Errorf("Load() = %v; want %s", err, want)
	}
}
