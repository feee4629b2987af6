package adopt

import (
	"cmp"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRemovalAfterTheTransferLeavesNoKeysDataOrServices(t *testing.T) {
	in := alltest.Topologies(t)["running, nothing changes"].Input(t)
	steps, _ := all.Standard(clustertest.Everything())(in)
	claims, err := claimsOf(plan.IndexByHost(steps).Of("cp1"))
	must(t, err)

	m := hosttest.New("cp1", nil)
	env := m.Env(nil)
	list := owned.NewList(env.Files)
	env.Ownership = list
	env.Kept = list.Kept
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	stays := map[string]bool{manifest: false, "/etc/kubernetes/pki/ca.key": false, "/etc/kubernetes/tmp/old.key": false,
		"/var/lib/etcd/member/wal/0.wal": false, "/var/lib/kubelet/pki/kubelet.key": false,
		"/var/lib/etcd/notes.txt": true, "/opt/cni/bin/bridge": true, "/var/log/journal/system.journal": true}
	for name := range stays {
		resourcetest.WriteFile(t, env, name, "kubeadm's")
	}
	m.DeclareUnit(systemd.KubeletUnit, true, true)
	replaced := files.NewFile(manifest, "ours")
	before, err := replaced.Observe(t.Context(), env)
	must(t, cmp.Or(err, list.Add(replaced, before)))

	must(t, resource.Ensure(t.Context(), env, takeover.Owned{Claims: claims}))
	if again, err := owned.NewList(env.Files).Transfer(claims, true); again || err != nil {
		t.Errorf("the stored records still differ: %t, %v", again, err)
	}
	if _, err := list.Kept(before.Value("digest")); err == nil {
		t.Error("the copy of the replaced file remains")
	}

	order, err := list.Unwanted(nil)
	must(t, err)
	stopped := slices.Index(order, systemd.Unit{Name: "containerd.service"}.ID())
	if stopped < 0 || stopped > slices.Index(order, files.Directory{Path: "/var/lib/containerd"}.ID()) {
		t.Errorf("containerd does not stop before its data is deleted: %v", order)
	}
	for _, id := range order {
		e, err := list.Entry(id)
		must(t, err)
		r, err := kinds.Decode(e.Resource)
		must(t, err)
		if kinds.TraitsOf(id).UndoOrder != resource.UndoFirst { // the machine has no Pods or network rules
			must(t, r.(resource.Undoer).Undo(t.Context(), env, e.Previous))
		}
	}
	for name, want := range stays {
		if _, err := env.Files.Stat(name); (err == nil) != want {
			t.Errorf("%s remains: %t", name, !want)
		}
	}
	if s, err := env.Systemd.Unit(t.Context(), systemd.KubeletUnit); err != nil || s.Runs() || s.MayStart() {
		t.Errorf("the package's kubelet is %+v, %v", s, err)
	}
}
