package etcdmember_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestRetired(t *testing.T) {
	for _, tt := range []struct {
		name    string
		retired etcdmember.Retired
		stopped []string
		// says is a substring of the expected error, or "" if the data is released.
		says string
	}{
		{name: "the member is gone", retired: etcdmember.Retired{Name: "cp9", PeerURL: "https://10.0.0.19:2380"}},
		{name: "its name is listed", retired: etcdmember.Retired{Name: "cp3"}, says: "still lists the member cp3"},
		{name: "its peer URL is listed", retired: etcdmember.Retired{Name: "cp9", PeerURL: "https://10.0.0.13:2380"},
			says: "still lists"},
		{name: "it is listed and stopped", retired: etcdmember.Retired{Name: "cp3"}, stopped: []string{"cp3"},
			says: "still lists"},
		{name: "no quorum", retired: etcdmember.Retired{Name: "cp9"}, stopped: []string{"cp2", "cp3"},
			says: "deadline"},
		{name: "no credentials", retired: etcdmember.Retired{Name: "cp9", Client: "missing"},
			says: "cannot be confirmed"},
		{name: "the cluster is dissolved", retired: etcdmember.Retired{Name: "cp3", Dissolved: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
			ctx := t.Context()
			for _, name := range tt.stopped {
				c.Stop(name)
			}

			if len(tt.stopped) > 1 { // otherwise Apply would retry for a minute
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, time.Second)
				defer cancel()
			}

			r := tt.retired
			r.DataDir = "/var/lib/etcd"
			r.Servers = servers
			resourcetest.WriteFile(t, env, "/var/lib/etcd/member/snap/db", "data")
			err := resource.Ensure(ctx, env, r)
			if (err == nil) != (tt.says == "") || (err != nil && !strings.Contains(err.Error(), tt.says)) {
				t.Errorf("got %v; want %q", err, tt.says)
			}
			if protected, err := etcdmember.Protected(env, r.DataDir); err != nil || protected != (tt.says != "") {
				t.Errorf("protected: %t, %v", protected, err)
			}
		})
	}
}

func TestHealthy(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	c.Stop("cp3")
	for want, urls := range map[string][]string{"": servers[:1], "connection refused": servers[2:],
		"the member has never started": nil} {
		if why, err := (etcdmember.Healthy{URLs: urls}).Check(t.Context(), env); why.Message != want || err != nil {
			t.Errorf("%v: got %q, %v; want %q", urls, why, err, want)
		}
	}
}
