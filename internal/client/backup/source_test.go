package backup

import (
	"strings"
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

func TestCompareMembers(t *testing.T) {
	members := []etcd.Progress{{URL: "https://127.0.0.1:2379"}, {URL: "https://192.0.2.2:2379"},
		{URL: "https://[2001:db8::3]:2379"}}
	same := etcd.Hash{Of: 1, Compacted: 5}
	other := etcd.Hash{Of: 2, Compacted: 5}
	compacted := etcd.Hash{Of: 3, Compacted: 9}
	for _, c := range []struct {
		name    string
		hashes  []etcd.Hash
		agree   int
		warning string
		err     string
	}{
		{"all agree", []etcd.Hash{same, same, same}, 3, "", ""},
		{"one has forgotten more", []etcd.Hash{same, same, compacted}, 3, "", ""},
		{"one differs", []etcd.Hash{same, other, same}, 2,
			"at revision 7: m1 and 2001:db8::3 versus 192.0.2.2. The backup contains the data of m1 and 2001:db8::3", ""},
		{"two of two differ", []etcd.Hash{same, other}, 0, "m1 versus 192.0.2.2. No majority",
			"no majority of members agrees"},
	} {
		list, warning, err := compare("m1", members[:len(c.hashes)], c.hashes, 7)
		if len(list) != c.agree ||
			!strings.Contains(warning, c.warning) ||
			(warning == "") != (c.warning == "") ||
			(err == nil) != (c.err == "") ||
			(err != nil && !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%s: compare() = %v, %q, %v; want %d members, warning %q, error %q",
				c.name, list, warning, err, c.agree, c.warning, c.err)
		}
	}
}
