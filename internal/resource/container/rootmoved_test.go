package container_test

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

type fakeDisk struct {
	resource.Measure
	size uint64
}

func (d fakeDisk) Rooms(...string) ([]measure.Room, error) {
	return []measure.Room{{Size: d.size}}, nil
}

// Whether or not a move succeeds, the configured root is complete, and the runtime and the kubelet are running.
func TestRootMoves(t *testing.T) {
	for _, c := range []struct {
		name, to, size string
		there          map[string]string
		fails          string // prefix of the operation that fails
		err, root      string
		podsStay       bool
		disk           uint64
	}{
		{name: "to a new disk", to: "/new", size: "1", root: "/new"},
		{name: "after an interruption", to: "/new", size: "1", root: "/new",
			there: map[string]string{"/new/half": "", "/new/kubewright-spare-copy": "unfinished\n"}},
		{name: "after an interruption of an earlier release", to: "/new", size: "1", root: "/new",
			there: map[string]string{"/new/tmpmounts/half": "", "/new/kubewright-spare-copy": ""}},
		{name: "to a former root with the user's data", to: "/new", size: "1", err: "must be an empty directory",
			root: "/old", podsStay: true,
			there: map[string]string{"/new/pv/data": "", "/new/kubewright-spare-copy": ""}},
		{name: "to a non-empty directory", to: "/new", size: "1", there: map[string]string{"/new/theirs": ""},
			err: "must be an empty directory", root: "/old", podsStay: true},
		{name: "into itself", to: "/old/in", size: "1", err: "outside /old", root: "/old", podsStay: true},
		{name: "to a former root that contains the current one", to: "/", size: "1", err: "outside /old", root: "/old",
			podsStay: true, there: map[string]string{"/kubewright-spare-copy": ""}},
		{name: "to a small disk", to: "/new", size: "999999999", err: "are free", root: "/old", podsStay: true},
		{name: "to a disk that would be full", to: "/new", size: "1", disk: 1 << 50, err: "15 %", root: "/old",
			podsStay: true},
		{name: "with containers in another namespace", to: "/new", size: "1", err: "namespace moby", root: "/old",
			podsStay: true, there: map[string]string{path.Dir(pods.Tasks) + "/moby/c/pid": ""}},
		{name: "the copy fails", to: "/new", size: "1", fails: "run cp", err: "keeps using /old", root: "/old"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, env := podHost(t, nil)
			m.SetProgram("crictl", removes(env, "a", "b"))
			m.SetProgram("du", hosttest.Prints(c.size+"\t/old/.\n"))
			env.Measure = fakeDisk{size: c.disk}
			m.SetProgram("cp", hosttest.Prints(""))
			m.SetProgram("sync", hosttest.Prints(""))
			resourcetest.All(resourcetest.Write("/old/io.containerd.metadata.v1.bolt/meta.db", ""),
				resourcetest.Write(c.to+"/lost+found/x", ""),
				resourcetest.Write(container.ConfigPath, "# Kubewright wrote this\nroot = \"/old\"\n"))(t, m, env)

			for path, content := range c.there {
				resourcetest.Write(path, content)(t, m, env)
			}

			m.Before = func(op string) error {
				if c.fails != "" && strings.HasPrefix(op, c.fails) {
					return errors.New("I/O error")
				}
				return nil
			}

			err := resource.Ensure(t.Context(), env, container.RootMoved{To: c.to, Pods: pods})
			if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("the error is %v; want %q", err, c.err)
			}

			config, _ := resource.ReadFile(env, container.ConfigPath)
			if root, own := container.RootIn(config); !own || root != c.root {
				t.Errorf("the configuration is %s; want root %s", config, c.root)
			}
			if tasks, _ := env.Files.List(pods.Tasks); len(tasks) > 0 != c.podsStay {
				t.Errorf("the containers are %q", tasks)
			}
			if _, err := env.Files.Stat("/new/half"); err == nil {
				t.Error("an unfinished copy is left")
			}

			back, err := container.RootMoved{To: "/old"}.Observe(t.Context(), env)
			if err != nil || back.Blocked != "" {
				t.Errorf("moving back is blocked: %s, %v", back.Blocked, err)
			}
			for _, unit := range []string{pods.Kubelet, pods.Runtime} {
				if s, err := env.Systemd.Unit(t.Context(), unit); err != nil || !s.Runs() {
					t.Errorf("%s is %s, %v", unit, s.Active, err)
				}
			}
		})
	}
}
