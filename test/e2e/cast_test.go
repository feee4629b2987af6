package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// castWebhook holds the manifests of the cast except its clients. Its format arguments are the webhook's certificate,
// its key and the CA.
const castWebhook = `apiVersion: v1
kind: ServiceAccount
metadata: {name: cast, namespace: default}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cast}
rules:
- {apiGroups: [""], resources: [serviceaccounts, pods/log], verbs: [get]}
- {apiGroups: [""], resources: [configmaps], verbs: [create]}
- {apiGroups: [metrics.k8s.io], resources: [nodes], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cast}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cast}
subjects: [{kind: ServiceAccount, name: cast, namespace: default}]
---
apiVersion: v1
kind: Secret
metadata: {name: cast, namespace: default}
data: {tls.crt: "%s", tls.key: "%s"}
---
apiVersion: v1
kind: Pod
metadata: {name: webhook, namespace: default, labels: {app: cast}}
spec:
  nodeName: m4
  automountServiceAccountToken: false
  volumes: [{name: tls, secret: {secretName: cast}}]
  containers:
  - name: webhook
    image: "` + testImage + `"
    imagePullPolicy: Never
    args: [admit, "8443", /tls/tls.crt, /tls/tls.key]
    volumeMounts: [{name: tls, mountPath: /tls}]
---
apiVersion: v1
kind: Service
metadata: {name: cast, namespace: default}
spec: {selector: {app: cast}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: cast}
webhooks:
- name: cast.kubewright.dev
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  objectSelector: {matchLabels: {cast: asked}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE]}]
  clientConfig: {service: {name: cast, namespace: default}, caBundle: "%s"}
`

// castClient is the manifest of a client Pod. Its format arguments are the Pod's name and its arguments.
const castClient = `apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: default}
spec:
  nodeName: m4
  serviceAccountName: cast
  terminationGracePeriodSeconds: 1
  containers:
  - {name: client, image: "` + testImage + `", imagePullPolicy: Never, args: [%s]}
`

// cast is a set of Pods that would notice a faulty key rotation: old-client, webhook and asker, all on m4.
type cast struct {
	o    operator
	read map[string]int // number of lines read, by log file
	// By kind of request: the number made and the failures since the last report, and the number of consecutive
	// successes.
	made   map[string]int
	failed map[string][]string
	streak map[string]int
}

func castRequests() []string { return []string{"old-client", "webhook", "aggregated", "logs"} }

// cast starts the Pods and waits until all their requests succeed. It requires the test image on m4, which loaded
// imports.
func (o operator) cast(t testing.TB) *cast {
	t.Helper()
	c := &cast{o, map[string]int{}, map[string]int{}, map[string][]string{}, map[string]int{}}
	c.startWebhook(t)
	c.startClient(t, "old-client", "old-client")
	c.startClient(t, "asker", "asker, asker") // asker reads its own log
	wait(t, "the requests of the cast to succeed", func(ctx context.Context) error {
		return c.counted(ctx, c.streak, 10, castRequests()...) // probably enough to reach every API server
	})
	c.failures(t) // discard the failures during startup
	return c
}

func (c *cast) startWebhook(t testing.TB) {
	t.Helper()
	file := func(name string) []byte { return []byte(c.o.on(t, "m1", "cat /etc/kubernetes/pki/"+name) + "\n") }
	made := func(text []byte, err error) []byte {
		if err != nil {
			t.Fatalf("making the certificate of the webhook: %v", err)
		}
		return text
	}

	ca := pki.KeyPair{Certificate: file("ca.crt"), Key: file("ca.key")}
	key := made(pki.NewKey(pki.ECDSAP256))
	certificate := made(pki.Sign(ca, pki.Request{CommonName: "cast", DNSNames: []string{"cast.default.svc"},
		Server: true, Algorithm: pki.ECDSAP256, Validity: 24 * time.Hour}, made(pki.NewRequest(key)), time.Now()))
	dir := t.TempDir()
	text := base64.StdEncoding.EncodeToString
	c.o.write(t, filepath.Join(dir, "cast.yaml"),
		fmt.Sprintf(castWebhook, text(certificate), text(key), text(ca.Certificate)))
	c.o.copyTo(t, "m1", dir, "/root/cast")
	c.o.kube(t, "create -f /root/cast/cast.yaml && rm -r /root/cast")

	// A request also succeeds if the webhook is not called, so check for the webhook's warning.
	c.o.eventually(t, "the webhook to be called", kubectl+"create --dry-run=server -f - 2>&1 <<'EOF'\n"+
		"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: cast, namespace: default, labels: {cast: asked}}\nEOF",
		"admitted by the test")
}

func (c *cast) startClient(t testing.TB, name, args string) {
	t.Helper()
	c.o.kube(t, "create -f - <<'EOF'\n"+fmt.Sprintf(castClient, name, args)+"EOF")
}

// restartOldClient re-creates the old-client Pod and waits for its first request. The previous Pod's failures are kept
// for the next report.
func (c *cast) restartOldClient(t testing.TB) {
	t.Helper()
	wait(t, "the logs of the cast", c.collect) // the logs are deleted with the Pod
	c.o.kube(t, "delete pod old-client --timeout=5m")
	wait(t, "the logs of the cast", c.collect)
	before := c.made["old-client"]
	c.startClient(t, "old-client", "old-client")
	wait(t, "old-client to make a request", func(ctx context.Context) error {
		return c.counted(ctx, c.made, before+1, "old-client")
	})
}

// failures returns the failures since the last call, with time and message, by kind of request. Kinds without failures
// have no entry.
func (c *cast) failures(t testing.TB) map[string][]string {
	t.Helper()
	// Wait for new requests, because the last call may have been only a moment ago.
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	defer cancel()
	if err := machines.Wait(ctx, "a request of each kind", func(ctx context.Context) error {
		return c.counted(ctx, c.made, 1, castRequests()...)
	}); err != nil {
		t.Error(err)
	}

	testlog.Printf(t, "requests of the cast: %v", c.made)
	failed := c.failed
	c.made = map[string]int{}
	c.failed = map[string][]string{}
	return failed
}

// counted collects the logs, and returns an error if the count of any of the kinds is below least.
func (c *cast) counted(ctx context.Context, counts map[string]int, least int, kinds ...string) error {
	if err := c.collect(ctx); err != nil {
		return err
	}
	for _, kind := range kinds {
		if failed := c.failed[kind]; counts[kind] < least {
			return fmt.Errorf("%s has %d of %d; its last failure: %q", kind, counts[kind], least,
				failed[max(0, len(failed)-1):])
		}
	}
	return nil
}

// collect reads new log lines directly on the node, because access through the API is what is being tested.
func (c *cast) collect(ctx context.Context) error {
	// Ignore the exit code, which only indicates that a Pod currently has no log.
	r, err := c.o.Run(ctx, "m4", "cd /var/log/pods && grep -aH '' default_old-client_*/*/*.log default_asker_*/*/*.log")
	if err != nil {
		return err
	}

	lines := map[string]int{}
	for line := range strings.Lines(r.Stdout) {
		file, line, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields := strings.SplitN(line, " ", 5) // time, stream, F, kind, outcome
		lines[file]++
		if lines[file] <= c.read[file] || len(fields) < 5 {
			continue
		}

		at, err := time.Parse(time.RFC3339Nano, fields[0])
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}

		c.read[file] = lines[file]
		kind := fields[3]
		outcome := fields[4]
		c.made[kind]++
		c.streak[kind]++
		if outcome != "ok" {
			c.streak[kind] = 0
			c.failed[kind] = append(c.failed[kind], at.Local().Format(clock)+" "+outcome)
		}
	}
	return nil
}
