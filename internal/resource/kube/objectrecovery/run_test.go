package objectrecovery

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func startAPI(t *testing.T) (*kubetest.API, *kube.Client) {
	t.Helper()
	server, env, api := kubeapitest.Start(t)
	c, err := api.Open(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return server, c
}

func fetch(t *testing.T, r *Recovery, backup *kube.Client) {
	t.Helper()
	spool, err := os.Create(filepath.Join(t.TempDir(), "spool"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = spool.Close() })
	if err := r.Fetch(t.Context(), backup, spool); err != nil {
		t.Fatal(err)
	}
}

func TestLargeRecoveryStopsWithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Without a client, any request would panic.
		r := &Recovery{steps: []*step{{candidate: saved(t, "ConfigMap a", ""),
			content: io.NewSectionReader(strings.NewReader(""), 0, harmlessBytes+1)}}}
		full := errors.New("no memory")
		err := r.Run(t.Context(), Host{Progress: func(string) {}, CheckMemory: func() error { return full }})
		if !errors.Is(err, full) || len(r.Report().Failed) != 1 {
			t.Errorf("Run() = %v with the report %+v; want %v and one failure", err, r.Report(), full)
		}
	})
}

func TestRecoveryWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := time.Now().Add(3 * time.Minute)
		w := memoryWait{host: Host{Progress: func(string) {}, CheckMemory: func() error {
			if time.Now().Before(released) {
				return errors.New("no memory")
			}
			return nil
		}}}
		if err := w.wait(t.Context()); err != nil || time.Now().Before(released) {
			t.Errorf("wait() = %v at %v; want it to succeed after %v", err, time.Now(), released)
		}
	})
}

func TestRejectedObjectStopsOnlyItsDependents(t *testing.T) {
	backupServer, backup := startAPI(t)
	backupServer.Put("{apiVersion: v1, kind: Secret, metadata: {namespace: shop, name: a}, data: {is: c3dvcmRmaXNo}}")
	backupServer.Put("{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: shop, name: db}}")
	backupServer.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: a}}")
	liveServer, live := startAPI(t)
	liveServer.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: http.StatusForbidden, Message: "swordfish is a weak password"}
	})

	r := &Recovery{live: live, steps: decide(Request{}, observation{candidates: []*candidate{
		saved(t, "Secret a", ""), saved(t, "StatefulSet db", ""), saved(t, "Pod a", ""),
	}})}
	r.steps[1].claims = []*step{{candidate: saved(t, "PersistentVolumeClaim rejected", "")}}
	fetch(t, r, backup)
	if err := r.Run(t.Context(), Host{Progress: func(string) {}}); err != nil {
		t.Fatal(err)
	}

	report := r.Report()
	if len(report.Failed) != len(r.steps) || strings.Contains(report.Failed[0].Message, "swordfish") {
		t.Errorf("the report is %+v; want only failures, without the Secret's value", report)
	}
	var created []string
	for _, request := range liveServer.Requests() {
		if url, _, _ := strings.Cut(request, "?"); strings.HasPrefix(url, http.MethodPost) {
			created = append(created, path.Base(url))
		}
	}
	if want := []string{"secrets", "pods"}; !slices.Equal(created, want) {
		t.Errorf("the recovery tried to create %q; want %q", created, want)
	}
}

func TestTokenRevivesOnlyForTheSameServiceAccount(t *testing.T) {
	server, live := startAPI(t)
	server.Put("{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: shop, name: robot, uid: same}}")
	for account, want := range map[string]bool{"robot same": true, "robot earlier": false, "deleted same": false} {
		name, uid, _ := strings.Cut(account, " ")
		c := saved(t, "Secret token", "metadata: {annotations: {kubernetes.io/service-account.name: "+name+
			", kubernetes.io/service-account.uid: "+uid+"}}")
		if err := (observer{live: live}).examineSecret(t.Context(), c); err != nil || c.tokenWouldRevive != want {
			t.Errorf("%s: tokenWouldRevive = %t, %v; want %t", account, c.tokenWouldRevive, err, want)
		}
	}
}
