//go:build programs

package keyrotation_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const storedObjects = `
{apiVersion: v1, kind: Secret, metadata: {name: fixed}, immutable: true, stringData: {a: b}}
{apiVersion: v1, kind: Node, metadata: {name: m1}}
{apiVersion: v1, kind: Event, metadata: {name: e}, involvedObject: {namespace: default}}
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: i},
 spec: {defaultBackend: {service: {name: s, port: {number: 80}}}}}
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: secrets.example.com},
 spec: {group: example.com, scope: Cluster, names: {plural: secrets, kind: Thing},
 versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`

// With two real etcds and an API server, the data goes from unencrypted to one key, to another key, to fewer encrypted
// resources, and back to unencrypted.
func TestRewritten(t *testing.T) {
	server := apiservertest.New(t)
	dir := server.Dir
	env := server.Env
	kubectl := func(line, objects string) {
		t.Helper()
		if why, err := resource.Poll(t.Context(), env, time.Second, time.Minute,
			func(context.Context) (string, error) {
				c := apiservertest.Command(t, dir, "kubectl "+line)
				c.Stdin = strings.NewReader(strings.ReplaceAll("\n"+objects, "\n{", "\n---\n{"))
				if out, err := c.CombinedOutput(); err != nil {
					return fmt.Sprintf("%v: %s", err, out), nil
				}
				return "", nil
			}); why != "" || err != nil {
			t.Fatal(line, why, err)
		}
	}
	r := keyrotation.Rewritten{API: server.API, Prefix: "/registry", EtcdCA: "/ca.crt", EtcdClient: "/a",
		Etcd:       []string{"https://" + apiservertest.FreeAddress(t), server.StartEtcd(t, "main")},
		EventsEtcd: []string{server.StartEtcd(t, "events")}}
	stop := func() {}
	// serve restarts the API server. Each entry is a resource followed by its key names, with "-" for no encryption.
	serve := func(entries ...string) {
		stop()
		text := "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n"
		for _, entry := range entries {
			words := strings.Fields(entry)
			text += fmt.Sprintf("- resources: [%q]\n  providers:\n", words[0])
			for _, k := range words[1:] {
				provider := "identity: {}"
				if k != "-" {
					provider = "secretbox: {keys: [{name: " + k + ", secret: " + inBase64(strings.Repeat(k, 32)) + "}]}"
				}
				text += "  - " + provider + "\n"
			}
		}

		server.WriteFile(t, "encryption", text)
		stop = server.StartAPIServer(t, fmt.Sprintf(`--etcd-servers=%s --etcd-servers-overrides=/events#%s
			--encryption-provider-config=encryption --audit-log-path=audit.log --audit-policy-file=policy`,
			r.Etcd[1], r.EventsEtcd[0]))
	}
	refused := func(r keyrotation.Rewritten, words ...string) {
		t.Helper()
		err := resource.Ensure(t.Context(), env, r)
		t.Log(err)
		for _, w := range words {
			if err == nil || !strings.Contains(err.Error(), w) {
				t.Errorf("the error does not contain %q", w)
			}
		}
	}
	const apply = "apply --server-side --validate=false -f -"
	server.WriteFile(t, "policy", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]")
	serve("*.* -")
	kubectl(apply, storedObjects)
	kubectl(apply, "{apiVersion: example.com/v1, kind: Thing, metadata: {name: t}}")
	for i := range 6 { // exceeds gRPC's default message size
		kubectl(apply, fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: c%d}, data: {a: %s}}", i,
			strings.Repeat("x", 900_000)))
	}
	elsewhere := r
	elsewhere.Prefix = "/other"
	refused(elsewhere, "--etcd-prefix")
	r.Marker = "k8s:enc:secretbox:v1:a:"
	r.Resources = []string{"secrets"}
	refused(r, "secrets default/fixed", "same encryption configuration")

	serve("*.* a -")
	r.Resources = []string{"*.*"}
	converges(t, env, r)

	kubectl(apply, strings.Replace(storedObjects, "served: true", "served: false", 1)+`
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: w},
 webhooks: [{name: w.example.com, sideEffects: None, admissionReviewVersions: [v1],
 clientConfig: {url: "https://`+apiservertest.FreeAddress(t)+`"},
 rules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [secrets]}]}]}`)
	serve("*.* b a")
	r.Marker = "k8s:enc:secretbox:v1:b:"
	refused(r, "secrets.example.com t: the API serves no version", "secrets default/fixed", `webhook "w.example.com"`)
	kubectl("delete validatingwebhookconfiguration w", "")
	kubectl(apply, storedObjects)
	kubectl("get --raw /apis/example.com/v1/secrets/t", "")
	converges(t, env, r)

	serve("secrets b", "*.* - b")
	r.Resources = []string{"secrets"}
	converges(t, env, r)
	serve("secrets - b")
	r.Marker = ""
	converges(t, env, r)
	kubectl("get secret/fixed node/m1 event/e ingress/i secrets.example.com/t configmap/c5", "")

	log, err := os.ReadFile(filepath.Join(dir, "audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	resourcetest.WriteFile(t, env, "/log/audit.log", string(log))
	found, err := keyrotation.CredentialsReport{AuditLog: "/log/audit.log"}.Look(t.Context(), env)
	if len(found) != 1 || found[0].Program != "kubectl" {
		t.Errorf("in a real audit log: %v, %v", found, err)
	}
}
