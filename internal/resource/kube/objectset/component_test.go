package objectset_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// fixture applies the component x, which consists of ServiceAccounts, to a fake API.
type fixture struct {
	*testing.T
	server *kubetest.API
	env    *resource.Env
	api    kubeapi.API
}

func newFixture(t *testing.T) *fixture {
	server, env, api := kubeapitest.Start(t)
	return &fixture{t, server, env, api}
}

func account(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "ServiceAccount", Namespace: "a", Name: name}
}

func (f *fixture) resources(names ...string) []resource.Resource {
	k := objectset.Component{Name: "x"}
	var appliers []resource.Resource
	for _, name := range names {
		objects, err := kubeapi.ObjectsOf(f.api, "x",
			"{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: a, name: "+name+"}}", nil)
		if err != nil {
			f.Fatal(err)
		}
		k.Declared = append(k.Declared, account(name))
		appliers = append(appliers, objects[0])
	}
	return k.Around(f.api, appliers...)
}

// try applies the component until the first failure.
func (f *fixture) try(names ...string) error {
	for _, r := range f.resources(names...) {
		if err := resource.Ensure(f.Context(), f.env, r); err != nil {
			return err
		}
	}
	return nil
}

func (f *fixture) apply(names ...string) {
	f.Helper()
	for _, r := range f.resources(names...) {
		resourcetest.Settled(f.T, r, f.env)
	}
}

// wantAccounts checks which of the accounts a to d exist.
func (f *fixture) wantAccounts(want string) {
	f.Helper()
	got := ""
	for _, name := range []string{"a", "b", "c", "d"} {
		if f.server.Object(account(name)) != nil {
			got += name
		}
	}
	if got != want {
		f.Errorf("the accounts are %q; want %q", got, want)
	}
}

func (f *fixture) reject(matches func(*http.Request) bool) {
	f.server.SetFailure(func(r *http.Request) *kubetest.Failure {
		if matches(r) {
			return &kubetest.Failure{Code: http.StatusBadRequest}
		}
		return nil
	})
}

func TestNoInterruptionLosesTrackOfObjects(t *testing.T) {
	for limit, finished := 0, false; !finished; limit++ {
		f := newFixture(t)
		requests := 0
		f.reject(func(*http.Request) bool { requests++; return requests > limit })
		finished = errors.Join(f.try("a", "b"), f.try("b", "c"), f.try()) == nil
		f.server.SetFailure(nil)
		f.apply()
		if f.wantAccounts(""); f.server.Object(ownership.Components.Ref("x")) != nil || t.Failed() || limit == 200 {
			t.Fatalf("an interruption after %d requests left objects or the record", limit)
		}
	}
}

func TestOnlyRecordedUIDsAreDeleted(t *testing.T) {
	f := newFixture(t)
	f.apply("a", "b", "c")
	f.server.Remove(account("a"))
	f.apply("a", "b", "c")

	for _, name := range []string{"b", "d"} { // exact copies, including the managed fields
		copied := f.server.Object(account("b"))
		copied.SetName(name)
		copied.SetUID("another")
		text, _ := copied.MarshalJSON()
		f.server.Put(string(text))
	}
	f.apply()
	f.wantAccounts("bd")
}

func TestOnlyPlannedObjectsAreDeleted(t *testing.T) {
	for shown, want := range []string{"ab", "b", ""} {
		f := newFixture(t)
		f.apply("a", "b")
		pruner := f.resources()[0]
		o, err := pruner.Observe(t.Context(), f.env)
		if err != nil {
			t.Fatal(err)
		}

		encoded, err := resource.Encode(pruner.(resource.Bounded).Bound(pruner.Diff(o)[:shown]))
		if err == nil {
			pruner, err = kinds.Decode(encoded)
		}
		if err != nil {
			t.Fatal(err)
		}

		resourcetest.Settled(t, pruner, f.env)
		f.wantAccounts(want)
		f.apply()
		f.wantAccounts("")
	}
}

func TestRecordsDoNotBlockRepairs(t *testing.T) {
	f := newFixture(t)
	f.server.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kubewright-component-x, " +
		"labels: {kubewright.dev/component-record: x}}, data: {record.json: corrupt}}")
	f.apply("a")
	f.server.Remove(account("a"))
	f.reject(func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/configmaps/") })
	if err := f.try("a"); err == nil {
		t.Error("the failure to record the new UID was not reported")
	}
	f.wantAccounts("a")
}

func TestRequestsOfAComponent(t *testing.T) {
	f := newFixture(t)
	f.api.New = true
	if err := f.try("a", "b", "c", "d"); err != nil {
		t.Fatal(err)
	}

	if r := f.server.Requests(); len(r) != 4*3+4 {
		t.Errorf("requests at creation = %q; want three for each object, and four for the record", r)
	}
	f.api.New = false
	f.env.Memo = &resource.Memo{}
	f.apply("a", "b", "c", "d")
	if r := f.server.Requests(); len(r) != 2 {
		t.Errorf("requests of an empty plan = %q; want one list of records and one of accounts", r)
	}
}

func TestDeadWebhookPostponesOnlyTheRecord(t *testing.T) {
	f := newFixture(t)
	record := ownership.Components.Ref("x")
	kubeapitest.AddDeadWebhook(f.server, record.Name)
	if err := f.try("a"); err != nil {
		t.Fatal(err)
	}

	f.wantAccounts("a")
	if o, err := f.resources("a")[2].Observe(t.Context(), f.env); !strings.Contains(o.Warning, "dead.example.com") {
		t.Errorf("the warning %q does not name the webhook: %v", o.Warning, err)
	}
	f.server.SetFailure(nil)
	f.apply("a")
	f.apply()
	f.wantAccounts("")
}
