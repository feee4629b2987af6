//go:build programs

package keyrotation_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
	"github.com/kubewright/kubewright/internal/resource/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

var programs = flag.String("programs", "", "directory with etcd, kube-apiserver and kubectl, for TestRewritten")

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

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
	if *programs == "" {
		t.Fatal("needs -programs DIR/usr/local/bin, after: kubewright bundle unpack VERSION programs DIR")
	}
	dir, env := t.TempDir(), hosttest.New("m", nil).Env(nil)
	write := func(name, content string) {
		resourcetest.WriteFile(t, env, "/"+name, content)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command := func(line string) *exec.Cmd {
		words := strings.Fields(line)
		c := exec.CommandContext(t.Context(), filepath.Join(*programs, words[0]), words[1:]...)
		c.Dir = dir
		return c
	}
	start := func(line string) (stop func()) {
		c := command(line)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		stop = func() { _, _ = c.Process.Kill(), c.Wait() }
		t.Cleanup(stop)
		return stop
	}
	kubectl := func(line, objects string) {
		t.Helper()
		if why, err := resource.Poll(t.Context(), env, time.Second, time.Minute,
			func(context.Context) (string, error) {
				c := command("kubectl --kubeconfig=conf --cache-dir=cache " + line)
				c.Stdin = strings.NewReader(strings.ReplaceAll("\n"+objects, "\n{", "\n---\n{"))
				if out, err := c.CombinedOutput(); err != nil {
					return fmt.Sprintf("%v: %s", err, out), nil
				}
				return "", nil
			}); why != "" || err != nil {
			t.Fatal(line, why, err)
		}
	}
	ca, server := resourcetest.Ours(), freeAddress(t)
	crt, key := resourcetest.Pair(ca, pki.Request{CommonName: "admin", Organizations: []string{"system:masters"},
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Server: true, Client: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, 0)
	write("ca.crt", string(ca.Certificate))
	write("a.crt", crt)
	write("a.key", key)
	write("conf", fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://%s", certificate-authority-data: %s}}]
users: [{name: a, user: {client-certificate-data: %s, client-key-data: %s}}]`,
		server, inBase64(string(ca.Certificate)), inBase64(crt), inBase64(key)))
	etcd := func(name string) string {
		url, peer := "https://"+freeAddress(t), "http://"+freeAddress(t)
		start(fmt.Sprintf(`etcd --data-dir=%s --listen-client-urls=%s --advertise-client-urls=%[2]s
			--listen-peer-urls=%s --initial-advertise-peer-urls=%[3]s --initial-cluster=default=%[3]s
			--cert-file=a.crt --key-file=a.key --trusted-ca-file=ca.crt`, name, url, peer))
		return url
	}
	r := keyrotation.Rewritten{API: kubeapi.API{Kubeconfig: "/conf", Servers: []string{server}}, Prefix: "/registry",
		Etcd: []string{"https://" + freeAddress(t), etcd("main")}, EventsEtcd: []string{etcd("events")},
		EtcdCA: "/ca.crt", EtcdClient: "/a"}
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
		write("encryption", text)
		stop = start(fmt.Sprintf(`kube-apiserver --etcd-servers=%s --etcd-servers-overrides=/events#%s
			--etcd-cafile=ca.crt --etcd-certfile=a.crt --etcd-keyfile=a.key --bind-address=127.0.0.1 --secure-port=%d
			--advertise-address=192.0.2.1 --tls-cert-file=a.crt --tls-private-key-file=a.key --client-ca-file=ca.crt
			--service-account-key-file=a.key --service-account-signing-key-file=a.key --service-account-issuer=a
			--encryption-provider-config=encryption --authorization-mode=RBAC --audit-log-path=audit.log
			--audit-policy-file=policy`, r.Etcd[1], r.EventsEtcd[0], netip.MustParseAddrPort(server).Port()))
		kubectl("get --raw /readyz", "")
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
	write("policy", "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]")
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
	r.Marker, r.Resources = "k8s:enc:secretbox:v1:a:", []string{"secrets"}
	refused(r, "secrets default/fixed", "same encryption configuration")

	serve("*.* a -")
	r.Resources = []string{"*.*"}
	converges(t, env, r)

	kubectl(apply, strings.Replace(storedObjects, "served: true", "served: false", 1)+`
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: w},
 webhooks: [{name: w.example.com, sideEffects: None, admissionReviewVersions: [v1],
 clientConfig: {url: "https://`+freeAddress(t)+`"},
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
	if uses, _ := found.([]keyrotation.CredentialUse); len(uses) != 1 || uses[0].Program != "kubectl" {
		t.Errorf("in a real audit log: %v, %v", found, err)
	}
}
