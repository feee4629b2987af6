package helm

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// putRelease stores the history and the record of the release shop/web. See historyOf.
func putRelease(t *testing.T, a *kubetest.API, revisions, manifest string) {
	t.Helper()
	rec := record{Version: recordVersion}
	for _, r := range historyOf(revisions) {
		secret := secretOf(t, r, manifest)
		a.Put(string(asJSON(secret)))
		r, _, _ = shopWeb.parseRevision(secret)
		if r.managed() {
			rec.Revisions = append(rec.Revisions, r.fingerprint())
			rec.Latest = r.number()
			a.Put(fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, data: {record.json: %q}, metadata: {namespace: kube-system,
 name: kubewright-release-shop.web, labels: {kubewright.dev/release-record: shop.web}}}`, asJSON(rec)))
		}
	}
}

func TestRemovedSelects(t *testing.T) {
	for _, c := range []struct {
		revisions string
		keep      map[string]string
		why       string
		requests  int
	}{
		{"", nil, "", 1},
		{"deployed?", nil, "", 1},
		{"superseded deployed", map[string]string{"web": "shop"}, "", 1},
		{"deployed", map[string]string{"web": ""}, "", 1},
		{"superseded deployed?", nil, "handed over", 4},
		{"superseded uninstalling", map[string]string{"db": ""}, "no longer in the cluster file", 4},
		{"deployed", map[string]string{"web": "store"}, "installed anew in store", 4},
	} {
		a, env, api := kubeapitest.Start(t)
		putRelease(t, a, c.revisions, "")
		r := Removed{Runner: Runner{API: api}, Keep: c.keep, Spare: &files.Program{}}
		o, err := r.Observe(t.Context(), env)
		if err != nil || len(r.Diff(o)) != min(1, len(c.why)) || !strings.Contains(fmt.Sprint(r.Diff(o)), c.why) ||
			strings.Contains(o.Warning, "will be uninstalled") != (c.why != "" && c.keep != nil) {
			t.Errorf("revisions %q, keeping %v: changes %v, warning %q, error %v; want the reason %q",
				c.revisions, c.keep, r.Diff(o), o.Warning, err, c.why)
		}
		if requests := a.Requests(); len(requests) != c.requests {
			t.Errorf("%q with %v: want %d requests, got %v", c.revisions, c.keep, c.requests, requests)
		}
	}
}

func TestRemovedWarnsAboutData(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	putRelease(t, a, "deployed", strings.Join([]string{
		"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files}}",
		"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: kept, " +
			"annotations: {helm.sh/resource-policy: keep}}}",
		"{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {volumeClaimTemplates: " +
			"[{metadata: {name: d}}]}}",
		"{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cache}, spec: {volumeClaimTemplates: " +
			"[{metadata: {name: d}}], persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}}",
		"{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: as.example.com}}",
	}, "\n---\n"))
	a.Put("{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: shop, name: cache}, spec: {" +
		"volumeClaimTemplates: [{metadata: {name: d}}], persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}}")
	for _, name := range []string{"files", "kept", "d-db-0", "d-db-other-0", "d-cache-0"} {
		a.Put("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: shop, name: " + name + "}}")
	}

	o, err := Removed{Runner: Runner{API: api}, Spare: &files.Program{}}.Observe(t.Context(), env)
	want := "release shop/web will be uninstalled (no longer in the cluster file); this deletes " +
		"PersistentVolumeClaim shop/d-cache-0 (not bound to a volume), " +
		"PersistentVolumeClaim shop/files (not bound to a volume), " +
		"CustomResourceDefinition as.example.com with all its objects; " +
		"this leaves PersistentVolumeClaim shop/kept, PersistentVolumeClaim shop/d-db-0"
	if err != nil || o.Warning != want {
		t.Errorf("got %q, %v\nwant %q", o.Warning, err, want)
	}

	subjects := []resource.Subject{{Kind: resource.SubjectCRD, Name: "as.example.com"},
		{Kind: resource.SubjectChart, Name: "web"}}
	if changes := (Removed{}).Diff(o); len(changes) != 1 || !slices.Equal(changes[0].Removes, subjects) {
		t.Errorf("got %#v, want the removal of %v", changes, subjects)
	}
}

func TestRemovedWithoutHelm(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	r := Removed{Runner: Runner{API: api, Program: ProgramPath}, BundleCommand: "COMMAND"}
	if o, err := r.Observe(t.Context(), env); err != nil || o.Blocked != "" {
		t.Errorf("without releases: got %q, %v", o.Blocked, err)
	}

	putRelease(t, a, "deployed", "")
	if o, err := r.Observe(t.Context(), env); err != nil || !strings.HasSuffix(o.Blocked, "Add it with COMMAND") {
		t.Errorf("with a release: Blocked = %q, error %v; want it to end with the bundle command", o.Blocked, err)
	}
	a.SetFailure(func(*http.Request) *kubetest.Failure { return &kubetest.Failure{Code: http.StatusForbidden} })
	if _, err := r.Observe(t.Context(), env); err == nil {
		t.Error("a failed list counts as a cluster without releases")
	}
}

// commandLog passes each command to a function instead of running it.
type commandLog func(resource.Command)

func (l commandLog) Run(_ context.Context, c resource.Command) (resource.Output, error) {
	l(c)
	return resource.Output{}, nil
}

func TestRemovedInstallsHelmTemporarily(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	putRelease(t, a, "deployed", "")
	blob := resourcetest.ArchiveOf(t, [2]string{"usr/local/bin/helm", "binary"})
	env.Blob = func(context.Context, string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(blob)), nil }
	spare := files.Program{Name: "spare", From: "/usr/local/bin/helm", Path: "/usr/local/bin/spare", Blob: "sha256:0"}
	var ran string
	env.Exec = commandLog(func(c resource.Command) {
		content, _ := resource.ReadFile(env, c.Args[3])
		ran = fmt.Sprintf("%s %v", content, c.Args[4:7])
	})

	if err := env.Files.Mkdir("/proc", resource.Attributes{Mode: 0o555}); err != nil {
		t.Fatal(err)
	}

	err := Removed{Runner: Runner{API: api, Program: ProgramPath}, Spare: &spare}.Apply(t.Context(), env,
		resource.Observed{})
	if err != nil || ran != "binary [uninstall web --namespace=shop]" {
		t.Errorf("ran %q: %v", ran, err)
	}
	if left, _ := env.Files.List("/usr/local/bin"); slices.Contains(left, "spare") || slices.Contains(left, "helm") {
		t.Errorf("left %v", left)
	}
}
