package reboot

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestKuredHolders(t *testing.T) {
	const (
		forever = `{"nodeID":"a","metadata":{"unschedulable":false},"created":"2020-01-01T00:00:00Z","TTL":0}`
		fresh   = `{"nodeID":"b","created":"2027-01-01T11:30:00Z","TTL":3600000000000}`
		expired = `{"nodeID":"c","created":"2027-01-01T11:00:00Z","TTL":3600000000000}`
	)
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for annotation, want := range map[string][]string{
		"":                           nil,
		"not JSON":                   nil,
		`{"nodeID":"manual"}`:        nil,
		`{"maxOwners":2,"locks":[]}`: nil,
		forever:                      {"a"},
		fresh:                        {"b"},
		expired:                      nil,
		`{"maxOwners":3,"locks":[` + forever + "," + expired + "," + fresh + "]}": {"a", "b"},
	} {
		if got := kuredHolders(annotation, now); !slices.Equal(got, want) {
			t.Errorf("kuredHolders(%q) = %q; want %q", annotation, got, want)
		}
	}
}

func TestKuredIdleFailsOnlyForALockThatItCanRead(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: ops, name: reboots, ` +
		`annotations: {weave.works/kured-node-lock: '{"nodeID":"m2"}'}}}`)
	probe := KuredIdle{API: api}

	held, err := probe.Check(t.Context(), env)
	const release = "kubectl -n ops annotate daemonset reboots weave.works/kured-node-lock-"
	for _, want := range []string{"reboot m2", release} {
		if err != nil || !strings.Contains(held.Message, want) {
			t.Errorf("Check() = %q, %v; want %q", held.Message, err, want)
		}
	}

	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: http.StatusServiceUnavailable}
	})
	if held, err := probe.Check(t.Context(), env); err != nil || held.Message != "" {
		t.Errorf("without an API, Check() = %q, %v; want success", held.Message, err)
	}
}
