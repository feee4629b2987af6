package helm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var shopWeb = Entry{Name: "web", Namespace: "shop"}

// secretOf returns the Secret of a revision of shop/web.
func secretOf(t testing.TB, r revision, manifest string, hooks ...any) *corev1.Secret {
	t.Helper()
	stored, err := encodeContent(map[string]any{"name": "web", "namespace": "shop", "version": r.number(),
		"info": map[string]any{}, "manifest": manifest, "hooks": hooks})
	if err != nil {
		t.Fatal(err)
	}
	return &corev1.Secret{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: r.ObjectMeta,
		Data: map[string][]byte{"release": stored}}
}

// fakeCluster has the recorded release shop/web, and a helm that only logs its arguments.
type fakeCluster struct {
	*kubetest.API
	env     *resource.Env
	client  *kube.Client
	removed Removed
	ran     []string
}

func startCluster(t *testing.T, manifest string) *fakeCluster {
	t.Helper()
	a, env, api := kubeapitest.Start(t)
	c, err := api.Open(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeCluster{API: a, env: env, client: c, removed: Removed{Runner: Runner{API: api, Program: ProgramPath}}}
	resourcetest.WriteFile(t, env, ProgramPath, "binary")
	resourcetest.WriteFile(t, env, "/proc/1/cmdline", "init")
	env.Exec = commandLog(func(c resource.Command) { f.ran = append(f.ran, strings.Join(c.Args[4:7], " ")) })
	putRelease(t, a, "deployed", manifest)
	return f
}

func (f *fakeCluster) put(s *corev1.Secret) { f.Put(string(asJSON(s))) }

func (f *fakeCluster) state(t *testing.T) *releaseState {
	t.Helper()
	s, err := f.removed.readState(t.Context(), f.client, shopWeb)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// remove plans and applies the removal, checks the number of uninstalls, and returns the plan's warning and remedy.
func (f *fakeCluster) remove(t *testing.T, uninstalls int) string {
	t.Helper()
	o, err := f.removed.Observe(t.Context(), f.env)
	f.ran = nil
	if err = errors.Join(err, o.Refusal(), f.removed.Apply(t.Context(), f.env, o)); err != nil {
		t.Fatal(err)
	}

	planned := 0
	for _, c := range f.removed.Diff(o) {
		if c.Action == resource.Delete {
			planned++
		}
	}

	if planned != uninstalls || len(f.ran) != uninstalls {
		t.Errorf("want %d uninstalls, but planned %v and ran %q", uninstalls, f.removed.Diff(o), f.ran)
	}
	return o.Warning + "\n" + o.Remedy
}

// foreignWrites returns valid revisions of shop/web that differ from the recorded one.
func foreignWrites(t *testing.T) map[string]*corev1.Secret {
	h := historyOf("deployed deployed")
	recreated := secretOf(t, h[0], "")
	recreated.UID = "another"
	const extra = "{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}"
	return map[string]*corev1.Secret{"another UID": recreated, "edited manifest": secretOf(t, h[0], extra),
		"added hook":   secretOf(t, h[0], "", map[string]any{"events": []string{"pre-delete"}, "manifest": extra}),
		"new revision": secretOf(t, h[1], "")}
}

func TestCopiesAndUnreadableSecretsAreLeftAlone(t *testing.T) {
	for name, change := range map[string]func(*corev1.Secret){
		"cloned namespace":     func(s *corev1.Secret) { s.Namespace = "copy" },
		"another name":         func(s *corev1.Secret) { s.Name += "-saved" },
		"unreadable elsewhere": func(s *corev1.Secret) { s.Namespace, s.Data = "copy", nil },
		"unreadable revision":  func(s *corev1.Secret) { s.Name, s.Labels["version"], s.Data = s.Name+"0", "10", nil },
	} {
		t.Run(name, func(t *testing.T) {
			f := startCluster(t, "")
			copied := secretOf(t, historyOf("deployed")[0], "")
			copied.UID = "copy"
			change(copied)
			f.put(copied)
			f.removed.Keep = map[string]string{"web": "shop"}
			f.remove(t, 0)
			if d := decide(f.state(t), "same"); d.action != repair {
				t.Errorf("the original is affected: %v", d)
			}

			f.removed.Keep = nil
			f.removed.Inherited = []Entry{{Name: "web", Namespace: "copy"}}
			if f.remove(t, 1); fmt.Sprint(f.ran) != "[uninstall web --namespace=shop]" {
				t.Errorf("ran %q", f.ran)
			}
		})
	}
}

func TestReleaseThatDiffersFromItsRecordNeedsApproval(t *testing.T) {
	for name, secret := range foreignWrites(t) {
		t.Run(name, func(t *testing.T) {
			f := startCluster(t, "")
			f.removed.Inherited = []Entry{shopWeb} // an existing record wins
			f.put(secret)
			for _, digest := range []string{"same", "other"} {
				if d := decide(f.state(t), digest); d.action != refuse {
					t.Errorf("with the %s digest: got %v", digest, d)
				}
			}
			_, approval, _ := strings.Cut(f.remove(t, 0), "kube-system create configmap ")
			f.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: " + approval + "}}")

			f.put(secretOf(t, revision{ObjectMeta: secret.ObjectMeta}, "# edited after the review"))
			f.remove(t, 0)

			f.put(secret)
			approved := f.state(t)
			if d := decide(approved, "same"); d.action != upgrade {
				t.Errorf("an adopted release does not return to the cluster file: %v", d)
			}
			if f.remove(t, 1); f.Object(approved.approval()) != nil {
				t.Error("the approval was not deleted")
			}
		})
	}
}

func TestOlderRevisionIsNotUsedForARepair(t *testing.T) {
	f := startCluster(t, "")
	putRelease(t, f.API, "deployed deployed", "")
	f.Remove(f.state(t).history.latest().ref())
	if d := decide(f.state(t), "same"); d.action != upgrade {
		t.Errorf("decide() without the latest revision = %v; want an upgrade", d)
	}
}

func TestOnlyDeclaredReleasesInheritARecordAndOnlyOnce(t *testing.T) {
	f := startCluster(t, "")
	f.Remove(ownership.Releases.Ref(shopWeb.recordName()))
	f.remove(t, 0)
	f.removed.Inherited = []Entry{shopWeb}
	f.remove(t, 1)
	f.remove(t, 0) // the Secret still exists, as if it had been created again
}

func TestRemovingTheLabelHandsAReleaseOver(t *testing.T) {
	f := startCluster(t, "")
	f.put(secretOf(t, historyOf("deployed?")[0], ""))
	f.remove(t, 0)
	f.put(secretOf(t, historyOf("deployed")[0], ""))
	f.remove(t, 0)
}

func TestNothingIsUninstalledWhileAnEntryIsUnreadable(t *testing.T) {
	f := startCluster(t, "")
	f.removed.Unreadable = []string{"chart renamed"}
	if text := f.remove(t, 0); !strings.Contains(text, "shop/web") || !strings.Contains(text, "chart renamed") {
		t.Errorf("the removal reports %q; want it to name shop/web and the unreadable entry, chart renamed", text)
	}
}

func TestOnlyPlannedReleasesAreUninstalled(t *testing.T) {
	f := startCluster(t, "")
	o, err := f.removed.Observe(t.Context(), f.env)
	if err != nil {
		t.Fatal(err)
	}
	for uninstalls, planned := range [][]resource.Change{nil, f.removed.Diff(o)} {
		if err := json.Unmarshal(asJSON(f.removed.Bound(planned)), &f.removed); err != nil {
			t.Fatal(err)
		}
		f.remove(t, uninstalls)
	}
}

func TestUninstallStartsOnlyAfterVolumesAreRetained(t *testing.T) {
	f := startCluster(t, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}}")
	f.Put("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: shop, name: data}, spec: {volumeName: a}}")
	f.Put("{apiVersion: v1, kind: PersistentVolume, metadata: {name: a}, spec: {claimRef: {namespace: shop, name: data}}}")
	for _, denied := range []string{"GET /api/v1", "PATCH /api/v1/persistentvolumes/a"} {
		f.SetFailure(func(r *http.Request) *kubetest.Failure {
			if r.Method+" "+r.URL.Path == denied {
				return &kubetest.Failure{Code: http.StatusForbidden}
			}
			return nil
		})
		if err := resource.Ensure(t.Context(), f.env, f.removed); err == nil || len(f.ran) > 0 {
			t.Errorf("although %s fails: ran %q, %v", denied, f.ran, err)
		}
	}

	f.SetFailure(nil)
	text := f.remove(t, 1)
	v := f.Object(kube.Ref{APIVersion: "v1", Kind: "PersistentVolume", Name: "a"})
	if lookUp(v.Object, "spec", "persistentVolumeReclaimPolicy") != "Retain" ||
		!strings.Contains(text, "stays in PersistentVolume a") || !strings.Contains(text, "kubectl patch pv a") {
		t.Errorf("got the volume %v and the warning %q", v, text)
	}
}

const shopSecrets = "/api/v1/namespaces/shop/secrets"

func TestGuardRejectsRevisionsWrittenAfterTheCheck(t *testing.T) {
	for name, secret := range foreignWrites(t) {
		f := startCluster(t, "")
		g := &guard{client: f.client, release: f.state(t)}
		for _, want := range []int{http.StatusOK, http.StatusForbidden} {
			w := httptest.NewRecorder()
			g.wrap(nil).ServeHTTP(w, httptest.NewRequest("GET", shopSecrets+"?labelSelector=name=web,owner=helm", nil))
			if w.Code != want || strings.Contains(w.Body.String(), "web.v1") != (g.rejection() == nil) {
				t.Errorf("%s: got %d %s, want %d", name, w.Code, w.Body, want)
			}
			f.put(secret)
		}
	}
}

func TestGuardRecordsAPreparedRevisionBeforeItIsStored(t *testing.T) {
	for _, failure := range []error{nil, errors.New("a volume is not retained")} {
		f := startCluster(t, "")
		stored := false
		g := &guard{client: f.client, release: f.state(t),
			prepare: func(context.Context, storedRelease) error { return failure }}
		next := secretOf(t, historyOf("deployed pending-upgrade")[1], "")
		next.UID = ""
		g.wrap(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			next.UID = "assigned"
			stored = true
			f.put(next)
			if d := decide(f.state(t), "same"); d.action != upgrade {
				t.Errorf("a run that is killed now cannot be resumed: %v", d)
			}
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", shopSecrets, bytes.NewReader(asJSON(next))))
		if stored != (failure == nil) || !errors.Is(g.rejection(), failure) {
			t.Errorf("after %v: stored is %t, with the rejection %v", failure, stored, g.rejection())
		}
	}
}

func TestFingerprintsKeepTheirStoredFormat(t *testing.T) {
	r, _, _ := shopWeb.parseRevision(foreignWrites(t)["added hook"])
	if got := r.fingerprint(); got != "bfb954c0e95e0b624cd8d6cfda91ae4215d996e9" {
		t.Errorf("got %s; existing records would no longer match", got)
	}
}

func FuzzParseRevision(f *testing.F) {
	f.Add(`{"name": "web", "namespace": "shop", "version": 1, "hooks": [null, {"events": ["test"]}]}`)
	f.Add(`{"name": "web", "namespace": "shop", "version": 1, "Namespace": "other"}`)
	f.Fuzz(func(t *testing.T, content string) {
		secret := secretOf(t, historyOf("deployed")[0], "")
		secret.Data["release"], _ = encodeContent(json.RawMessage(content)) // invalid JSON gives no data
		var helmSees struct{ Name, Namespace string }
		if _, _, valid := shopWeb.parseRevision(secret); valid &&
			(json.Unmarshal([]byte(content), &helmSees) != nil || Entry(helmSees) != shopWeb) {
			t.Errorf("accepted a revision of %v", helmSees)
		}
	})
}
