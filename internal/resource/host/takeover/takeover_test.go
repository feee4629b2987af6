package takeover_test

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func ensure(t *testing.T, env *resource.Env, resources ...resource.Resource) {
	t.Helper()
	for _, r := range resources {
		if err := resource.Ensure(t.Context(), env, r); err != nil {
			t.Fatalf("%s: %v", r.ID(), err)
		}
	}
}

func TestRecordNeverGoesBack(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	ensure(t, env, takeover.Record{Stage: facts.AdoptionClaimed}, takeover.Record{Stage: facts.AdoptionChanged},
		takeover.Record{Stage: facts.AdoptionWaiting})
	if got := resourcetest.Content(t, env, facts.AdoptionFile); got != `{"stage":"changed"}` {
		t.Errorf("the record is %s", got)
	}
}

func TestDamagedRecordIsAnError(t *testing.T) {
	for _, text := range []string{"", "{}", `{"stage":"later"}`} {
		env := hosttest.New("m", nil).Env(nil)
		resourcetest.WriteFile(t, env, facts.AdoptionFile, text)
		if stage, err := takeover.ReadStage(env); err == nil {
			t.Errorf("%q is read as %q", text, stage)
		}
	}
}

func TestArchiveKeepsTheFirstStateUntilTheEnd(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	resourcetest.WriteFile(t, env, "/etc/kubernetes/audit.log", strings.Repeat("x", 1<<20+1))
	for _, text := range []string{"kubeadm's", "ours"} {
		resourcetest.WriteFile(t, env, manifest, text)
		ensure(t, env, takeover.Record{Stage: facts.AdoptionClaimed}, takeover.Archive{})
	}

	got := map[string]string{}
	r := tar.NewReader(strings.NewReader(resourcetest.Content(t, env, takeover.ArchiveFile)))
	for h, err := r.Next(); err == nil; h, err = r.Next() {
		text, _ := io.ReadAll(r)
		got["/"+h.Name] = string(text)
	}

	if i, _ := env.Files.Stat(takeover.ArchiveFile); got[manifest] != "kubeadm's" || i.Mode != 0o600 || i.Size > 1<<20 {
		t.Errorf("the archive is %+v, with the manifest %q", i, got[manifest])
	}
	ensure(t, env, takeover.Closed{})
	for _, name := range []string{takeover.ArchiveFile, facts.AdoptionFile} {
		if _, err := env.Files.Stat(name); err == nil {
			t.Errorf("%s remains", name)
		}
	}
}

func TestOnlyInstalledPackagesAreHeld(t *testing.T) {
	m := hosttest.New("m", nil)
	got := ""
	m.SetProgram("dpkg-query", func(context.Context, resource.Command) (resource.Output, error) {
		return resource.Output{Code: 1, Stdout: "containerd install ok installed\nkubeadm hold ok installed\n" +
			"containerd.io unknown ok not-installed\nkubelet install ok installed\n"}, nil
	})

	m.SetProgram("apt-mark", func(_ context.Context, c resource.Command) (resource.Output, error) {
		got = strings.Join(c.Args, " ")
		return resource.Output{}, nil
	})

	held := takeover.PackagesHeld{Runtime: []string{"containerd"}}
	if ensure(t, m.Env(nil), held); got != "hold containerd kubelet" {
		t.Errorf("ran apt-mark %s", got)
	}
}

func TestOnlyRenewalTimersAreStopped(t *testing.T) {
	for command, stops := range map[string]bool{"/usr/bin/kubeadm certs renew all": true, "/opt/renew": true,
		"/opt/check": false} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		resourcetest.WriteFile(t, env, "/opt/renew", "#!/bin/sh\nkubeadm certs renew all\n")
		resourcetest.WriteFile(t, env, "/opt/check", "# then: kubeadm certs renew\nkubeadm certs check-expiration\n")
		resourcetest.WriteFile(t, env, "/etc/systemd/system/certs.service", "[Service]\nExecStart="+command+"\n")
		m.DeclareUnit("certs.timer", true, true)
		ensure(t, env, takeover.TimersStopped{})
		if s, err := env.Systemd.Unit(t.Context(), "certs.timer"); err != nil || s.Runs() == stops {
			t.Errorf("%s: the timer is %+v, %v", command, s, err)
		}
	}
}

func TestObjectsAreSavedAndOnlyKubeadmsFieldsMove(t *testing.T) {
	server, env, api := kubeapitest.Start(t)
	var refs []kube.Ref
	for _, name := range []string{"missing", "kubeadm", "kubectl-edit"} {
		refs = append(refs, kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "kube-system", Name: name})
	}

	for _, ref := range refs[1:] {
		server.Put(fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, data: {a: saved}, metadata: {name: %s,
  namespace: kube-system, managedFields: [{manager: %[1]s, operation: Update, apiVersion: v1, fieldsType: FieldsV1,
  fieldsV1: {"f:data": {"f:a": {}}}}]}}`, ref.Name))
	}

	ensure(t, env, takeover.SavedObjects{API: api, Refs: refs})
	if got := resourcetest.Content(t, env, takeover.ObjectsFile); strings.Count(got, `"saved"`) != 2 {
		t.Errorf("the saved objects are %s", got)
	}
	fields := takeover.Fields{API: api, Refs: refs}
	o, err := fields.Observe(t.Context(), env)
	if got := fields.Diff(o); err != nil || len(got) != 1 || got[0].What != refs[1].String() {
		t.Errorf("the changes are %v, %v", got, err)
	}
}

func TestMarkerIsDeletedUnlessTheAPIIsUnusable(t *testing.T) {
	server, env, api := kubeapitest.Start(t)
	server.Put("{apiVersion: v1, kind: Secret, metadata: {name: kubewright-backup, namespace: kube-system}}")
	unusable := api
	unusable.Kubeconfig = "/missing"
	if ensure(t, env, takeover.MarkerDeleted{API: unusable}); server.Object(backup.MarkerSecret()) == nil {
		t.Fatal("the Secret is missing")
	}
	if ensure(t, env, takeover.MarkerDeleted{API: api}); server.Object(backup.MarkerSecret()) != nil {
		t.Error("the Secret remains")
	}
}
