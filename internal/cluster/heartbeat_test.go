package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestHeartbeatURLIsValidatedAndSecret(t *testing.T) {
	spec := &v1alpha1.Cluster{Backup: v1alpha1.Backup{HeartbeatURL: v1alpha1.HeartbeatURL{Env: "HEARTBEAT"}}}
	const good = "https://kuma.example/api/push/hunter2?status=up&msg=OK&ping="
	t.Setenv("HEARTBEAT", good+"\n")
	c, err := Load(t.Context(), spec, t.TempDir())
	if err != nil || c.HeartbeatURL != good || !slices.Contains(c.Passwords(), good) {
		t.Fatalf("Load() gives the URL %q and the secrets %q, %v; want %q in both", c.HeartbeatURL, c.Passwords(), err,
			good)
	}

	for _, bad := range []string{"", "hunter2", "ftp://ping.example/hunter2", "https:///hunter2", good + "\n" + good,
		"https://ping.example/%hunter2", good + strings.Repeat("a", maxHeartbeatURL)} {
		t.Setenv("HEARTBEAT", bad)
		c, err := Load(t.Context(), spec, t.TempDir())
		if err == nil || strings.Contains(err.Error(), "hunter2") || c.Has(BackupHeartbeat) {
			t.Errorf("Load() with %.80q = %v; want an error without the secret", bad, err)
		}
	}
}
