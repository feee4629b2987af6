package backup

import (
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

func TestSource(t *testing.T) {
	member := func(id string, applied uint64) etcd.Progress {
		return etcd.Progress{ID: id, Leader: "a", Applied: applied}
	}
	for _, c := range []struct {
		name    string
		members []etcd.Progress
		want    string
	}{
		{"alone", []etcd.Progress{member("a", 10)}, "a"},
		{"local follower", []etcd.Progress{member("b", 9000), member("a", 9100), member("c", 9100)}, "b"},
		{"local leader", []etcd.Progress{member("a", 9100), member("b", 9000), member("c", 9100)}, "b"},
		{"lagging local follower", []etcd.Progress{member("b", 10), member("a", 9100), member("c", 9100)}, "c"},
		{"all followers lag behind", []etcd.Progress{member("b", 10), member("a", 9100), member("c", 20)}, "a"},
	} {
		if got, err := snapshotSource(c.members); err != nil || got.ID != c.want {
			t.Errorf("%s: %s, %v; want %s", c.name, got.ID, err, c.want)
		}
	}

	if _, err := snapshotSource(nil); err == nil {
		t.Error("a snapshot source was chosen from no members")
	}
}
