package files_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestSetAside(t *testing.T) {
	d := files.SetAside{Path: "/var/lib/etcd/member", Unless: "wal"}
	for _, c := range []struct {
		name  string
		files []string
		moves bool
	}{
		{"nothing", nil, false},
		{"leftovers of a member that never started", []string{"/var/lib/etcd/member/snap/db"}, true},
		{"a member's data", []string{"/var/lib/etcd/member/snap/db", "/var/lib/etcd/member/wal/0.wal"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := hosttest.New("m", nil)
			env := m.Env(nil)
			for _, f := range c.files {
				resourcetest.Write(f, "x")(t, m, env)
			}

			o, err := d.Observe(t.Context(), env)
			if err != nil || len(d.Diff(o)) > 0 != c.moves {
				t.Fatalf("observed %+v, diff %v, %v", o, d.Diff(o), err)
			}
			if err := resource.Ensure(t.Context(), env, d); err != nil {
				t.Fatal(err)
			}

			if o, err := d.Observe(t.Context(), env); err != nil || len(d.Diff(o)) > 0 {
				t.Errorf("afterwards the diff is %v, %v", d.Diff(o), err)
			}
			names, err := env.Files.List("/var/lib/etcd")
			if err != nil && len(c.files) > 0 {
				t.Fatal(err)
			}

			aside := ""
			for _, name := range names {
				if strings.HasPrefix(name, "member.aside-") {
					aside = "/var/lib/etcd/" + name
				}
			}

			if aside != "" != c.moves {
				t.Fatalf("got entries %q", names)
			}
			if !c.moves {
				return
			}
			if _, err := env.Files.Stat(aside + "/snap/db"); err != nil {
				t.Errorf("the original data was not kept: %v", err)
			}

			// A second move within the same second must not overwrite the first.
			resourcetest.Write(c.files[0], "y")(t, m, env)
			if err := resource.Ensure(t.Context(), env, d); err == nil {
				t.Error("the second move overwrote the first")
			}
		})
	}
}

func TestSetAsideAFile(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	resourcetest.Write("/etc/cni/net.d/00-multus.conf", "{}")(t, m, env)
	if err := resource.Ensure(t.Context(), env, files.SetAside{Path: "/etc/cni/net.d/00-multus.conf"}); err != nil {
		t.Fatal(err)
	}
	if names, _ := env.Files.List("/etc/cni/net.d"); len(names) != 1 || !strings.Contains(names[0], ".conf.aside-") {
		t.Errorf("got entries %q", names)
	}
}
