package credential_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	server = "https://api.prod.internal:6443"

	pkiDir        = "/etc/kubernetes/pki"
	bootstrapConf = "/etc/kubernetes/bootstrap-kubelet.conf"
	oldPair       = resourcetest.KubeletPKI + "/kubelet-client-2026-01-02-03-04-05.pem"
)

// foreignCA is a different CA with the same name as resourcetest.Ours.
var (
	foreignCA = sync.OnceValue(resourcetest.NewCA)
)

// kubeconfig returns a kubeconfig as kubeadm v1.37.1 writes it.
func kubeconfig(cluster, server, user string, ca []byte, credentials string) string {
	return fmt.Sprintf(`apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: %s
    server: %s
  name: %s
contexts:
- context:
    cluster: %s
    user: %s
  name: %s@%s
current-context: %s@%s
kind: Config
users:
- name: %s
  user:
%s`, base64.StdEncoding.EncodeToString(ca), server, cluster, cluster, user, user, cluster, user, cluster, user,
		credentials)
}

func embedded(certificate, key string) string {
	return fmt.Sprintf("    client-certificate-data: %s\n    client-key-data: %s\n",
		base64.StdEncoding.EncodeToString([]byte(certificate)), base64.StdEncoding.EncodeToString([]byte(key)))
}

const rotated = "    client-certificate: " + resourcetest.CurrentPair + "\n    client-key: " +
	resourcetest.CurrentPair + "\n"

type machineState = func(*testing.T, *hosttest.Machine, *resource.Env)

// put writes a file owned by root.
func put(path string, mode fs.FileMode, content string) machineState {
	return func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
		t.Helper()
		if err := env.Files.Write(path, resource.Attributes{Mode: mode}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
}

// directories creates the directories for the credentials.
func directories(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
	t.Helper()
	for _, dir := range []string{pkiDir, resourcetest.KubeletPKI} {
		if err := env.Files.Mkdir(dir, resource.Attributes{Mode: 0o755}); err != nil {
			t.Fatal(err)
		}
	}
}

// withCA installs the cluster's CA certificate.
func withCA(t *testing.T, m *hosttest.Machine, env *resource.Env) {
	t.Helper()
	resourcetest.All(directories, put(pkiDir+"/ca.crt", 0o644, string(resourcetest.Ours().Certificate)))(t, m, env)
}

// kubeletPair installs a kubelet's current client certificate and key.
func kubeletPair(ca func() pki.KeyPair, node string, ago time.Duration) machineState {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		t.Helper()
		certificate, key := resourcetest.Pair(ca(), kubeletRequest(node), ago)
		put(oldPair, 0o600, certificate+key)(t, m, env)
		if err := env.Files.Link(oldPair, resourcetest.CurrentPair); err != nil {
			t.Fatal(err)
		}
	}
}

// withKubeletConf writes kubelet.conf as the kubelet does.
func withKubeletConf(server string) machineState {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		t.Helper()
		put(resourcetest.KubeletConf, 0o600, kubeconfig("default-cluster", server, "default-auth",
			resourcetest.Ours().Certificate, rotated))(t, m, env)
	}
}

// bootstrapToken writes a bootstrap kubeconfig with the given age.
func bootstrapToken(ago time.Duration) machineState {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		t.Helper()
		m.SetClock(-ago)
		put(bootstrapConf, 0o600, kubeconfig("kubernetes", server, "tls-bootstrap-token-user",
			resourcetest.Ours().Certificate, "    token: "+resourcetest.Token+"\n"))(t, m, env)
		m.SetClock(0)
	}
}

func kubeletRequest(node string) pki.Request {
	return pki.Request{CA: pki.Kubernetes, CommonName: "system:node:" + node, Organizations: []string{"system:nodes"},
		Client: true, Algorithm: pki.ECDSAP256, Validity: resourcetest.Year}
}

var (
	apiRequest = pki.Request{CA: pki.Kubernetes, CommonName: "kube-apiserver",
		DNSNames:  []string{"cp1", "api.prod.internal"},
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Server: true, Algorithm: pki.ECDSAP256,
		Validity: resourcetest.Year}
	adminRequest = pki.Request{CA: pki.Kubernetes, CommonName: "kubernetes-admin",
		Organizations: []string{"kubeadm:cluster-admins"},
		Client:        true, Algorithm: pki.ECDSAP256, Validity: resourcetest.Year}

	apiCertificate = credential.Certificate{Path: pkiDir + "/apiserver", Request: apiRequest}
	admin          = credential.Kubeconfig{Path: "/etc/kubernetes/admin.conf", Cluster: "kubernetes", Server: server,
		Request: adminRequest}
	serviceAccount = credential.SharedFile{Path: pkiDir + "/sa.key", Secret: "sa.key",
		Digest: resource.DigestOf([]byte(resourcetest.Shared))}
	kubeletID = credential.KubeletIdentity{Cluster: "kubernetes", Server: server, Request: kubeletRequest("cp1")}
	bootstrap = credential.KubeletBootstrap{Cluster: "kubernetes", Server: server, Node: "w1"}
	joined    = credential.KubeletJoined{Node: "w1"}
)

// certificateOnMachine installs a certificate with the given age.
func certificateOnMachine(ca func() pki.KeyPair, r pki.Request, ago time.Duration) machineState {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		t.Helper()
		certificate, key := resourcetest.Pair(ca(), r, ago)
		resourcetest.All(put(apiCertificate.Path+".crt", 0o644, certificate),
			put(apiCertificate.Path+".key", 0o600, key))(t, m, env)
	}
}

// adminOnMachine writes an admin.conf.
func adminOnMachine(server string, ago time.Duration, edit string) machineState {
	return func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
		t.Helper()
		certificate, key := resourcetest.Pair(resourcetest.Ours(), adminRequest, ago)
		put(admin.Path, 0o600, kubeconfig("kubernetes", server, "kubernetes-admin", resourcetest.Ours().Certificate,
			embedded(certificate, key))+edit)(t, m, env)
	}
}

func expiry(ago time.Duration) string {
	return time.Now().Add(resourcetest.Year - ago).UTC().Format(time.DateOnly)
}

func TestScenarios(t *testing.T) { resourcetest.TryScenarios(t, kinds.Decode, scenarios) }

var scenarios = []resourcetest.Scenario{
	{Name: "authority", Resource: credential.CA{Name: "ca", Certificate: string(resourcetest.Ours().Certificate),
		Key: true}, Machine: directories,
		Changes: []string{"present: absent → present"}},
	{Name: "CA without its key", Resource: credential.CA{Name: "ca",
		Certificate: string(resourcetest.Ours().Certificate)}, Machine: directories,
		Changes: []string{"present: absent → present"}},
	{Name: "CA that lacks its key", Resource: credential.CA{Name: "ca",
		Certificate: string(resourcetest.Ours().Certificate), Key: true},
		Machine: resourcetest.All(directories,
			resourcetest.Write(pkiDir+"/ca.crt", string(resourcetest.Ours().Certificate))),
		Changes: []string{"mode of the certificate: 0664 → 0644", "owner of the certificate: u:g → root:root",
			"key: absent → present"}},
	{Name: "CA with a world-readable key", Resource: credential.CA{Name: "ca",
		Certificate: string(resourcetest.Ours().Certificate), Key: true},
		Machine: resourcetest.All(withCA, put(pkiDir+"/ca.key", 0o644, string(resourcetest.Ours().Key))),
		Changes: []string{"mode of the key: 0644 → 0600"}},
	{Name: "existing CA",
		Resource: credential.CA{Name: "ca", Certificate: string(resourcetest.Ours().Certificate), Key: true},
		Machine:  resourcetest.All(withCA, put(pkiDir+"/ca.key", 0o600, string(resourcetest.Ours().Key)))},
	{Name: "another CA",
		Resource: credential.CA{Name: "ca", Certificate: string(resourcetest.Ours().Certificate)},
		Machine:  put(pkiDir+"/ca.crt", 0o644, string(foreignCA().Certificate)), Blocked: "ca.crt is a different CA"},
	{Name: "key of another CA",
		Resource: credential.CA{Name: "ca", Certificate: string(resourcetest.Ours().Certificate), Key: true},
		Machine:  put(pkiDir+"/ca.key", 0o600, string(foreignCA().Key)),
		Blocked:  "ca.key is not the key of the cluster's CA"},

	{Name: "shared file", Resource: serviceAccount, Machine: directories,
		Changes: []string{"present: absent → present"}},
	{Name: "world-readable shared file", Resource: serviceAccount, Machine: put(serviceAccount.Path, 0o644,
		resourcetest.Shared), Changes: []string{"mode of the file: 0644 → 0600"}},
	{Name: "existing shared file", Resource: serviceAccount,
		Machine: put(serviceAccount.Path, 0o600, resourcetest.Shared)},
	{Name: "shared file of another cluster", Resource: serviceAccount, Machine: put(serviceAccount.Path, 0o600,
		"another key"), Blocked: "sa.key does not belong to this cluster"},

	{Name: "certificate", Resource: apiCertificate, Machine: withCA,
		Changes: []string{"present: absent → present"}},
	{Name: "certificate that is fine", Resource: apiCertificate, Machine: resourcetest.All(withCA,
		certificateOnMachine(resourcetest.Ours, apiRequest, resourcetest.Year/2))},
	{Name: "certificate near expiry", Resource: apiCertificate, Machine: resourcetest.All(withCA,
		certificateOnMachine(resourcetest.Ours, apiRequest, resourcetest.Year*3/4)),
		Changes: []string{"renewed (it expires on " + expiry(resourcetest.Year*3/4) +
			", and less than a third of its lifetime is left)"}},
	{Name: "certificate of another CA", Resource: apiCertificate, Machine: resourcetest.All(withCA,
		certificateOnMachine(foreignCA, apiRequest, 0)),
		Changes: []string{"renewed (it was signed by a different CA)"}},
	{Name: "certificate of another server", Resource: apiCertificate, Machine: resourcetest.All(withCA,
		certificateOnMachine(resourcetest.Ours, adminRequest, 0)),
		Changes: []string{"renewed (it was issued for kubernetes-admin instead of kube-apiserver)"}},
	{Name: "certificate with another key", Resource: apiCertificate,
		Changes: []string{"renewed (it does not match its private key)"},
		Machine: resourcetest.All(withCA, certificateOnMachine(resourcetest.Ours, apiRequest, 0),
			put(apiCertificate.Path+".key", 0o600, string(resourcetest.Ours().Key)))},
	{Name: "certificate without its key", Resource: apiCertificate,
		Changes: []string{"renewed (no PEM private key found)"},
		Machine: resourcetest.All(withCA,
			put(apiCertificate.Path+".crt", 0o644, string(resourcetest.Ours().Certificate)))},
	{Name: "certificate with a world-readable key", Resource: apiCertificate,
		Changes: []string{"mode of the key: 0644 → 0600"},
		Machine: resourcetest.All(withCA, certificateOnMachine(resourcetest.Ours, apiRequest, 0),
			func(t *testing.T, _ *hosttest.Machine, env *resource.Env) {
				if err := env.Files.SetAttributes(apiCertificate.Path+".key",
					resource.Attributes{Mode: 0o644}); err != nil {
					t.Fatal(err)
				}
			})},

	{Name: "kubeconfig", Resource: admin, Machine: withCA, Changes: []string{"present: absent → present"}},
	{Name: "kubeconfig that is fine", Resource: admin,
		Machine: resourcetest.All(withCA, adminOnMachine(server, resourcetest.Year/2, ""))},
	{Name: "kubeconfig near expiry", Resource: admin,
		Machine: resourcetest.All(withCA, adminOnMachine(server, resourcetest.Year*3/4, "")),
		Changes: []string{"renewed (it expires on " + expiry(resourcetest.Year*3/4) +
			", and less than a third of its lifetime is left)"}},
	{Name: "kubeconfig for another server", Resource: admin, Machine: resourcetest.All(withCA,
		adminOnMachine("https://x:1", 0, "")),
		Changes: []string{"content (it points to https://x:1 instead of " + server + ")"}},
	{Name: "kubeconfig that was edited", Resource: admin,
		Machine: resourcetest.All(withCA, adminOnMachine(server, 0, "# mine\n")),
		Changes: []string{"content (it was edited)"}},
	{Name: "invalid kubeconfig", Resource: admin,
		Machine: resourcetest.All(withCA, put(admin.Path, 0o600, "kind: [")),
		Changes: []string{"renewed (it is not a valid kubeconfig)"}},
	{Name: "kubeconfig with a link", Resource: admin, Changes: []string{"type of the file: link → file"},
		Machine: resourcetest.All(withCA, adminOnMachine(server, 0, ""), func(t *testing.T, m *hosttest.Machine,
			env *resource.Env) {
			text := resourcetest.Content(t, env, admin.Path)
			put("/root/admin.conf", 0o600, text)(t, m, env)
			if err := env.Files.Link("/root/admin.conf", admin.Path); err != nil {
				t.Fatal(err)
			}
		})},

	{Name: "kubelet's identity", Resource: kubeletID, Machine: withCA,
		Changes: []string{"present: absent → present"}},
	{Name: "kubelet's identity that it renewed", Resource: kubeletID, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "cp1", resourcetest.Year*3/4), withKubeletConf(server))},
	{Name: "kubelet's identity that expired", Resource: kubeletID, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "cp1", 2*resourcetest.Year), withKubeletConf("https://x:1")),
		Changes: []string{"renewed (it expired on " + expiry(2*resourcetest.Year) + ")",
			"kubelet.conf (it points to https://x:1 instead of " + server + ")"}},
	{Name: "kubelet's identity of another node", Resource: kubeletID, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "cp2", 0), withKubeletConf(server)),
		Changes: []string{"renewed (it was issued for system:node:cp2 instead of system:node:cp1)"}},
	{Name: "kubelet's identity without kubelet.conf", Resource: kubeletID, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "cp1", 0)),
		Changes: []string{"kubelet.conf: absent → present"}},
	{Name: "kubelet's identity that it cannot renew", Resource: kubeletID,
		Changes: []string{"kubelet.conf (it does not refer to the certificate that the kubelet renews)"},
		Machine: resourcetest.All(withCA, kubeletPair(resourcetest.Ours, "cp1", 0), func(t *testing.T,
			m *hosttest.Machine, env *resource.Env) {
			put(resourcetest.KubeletConf, 0o600, kubeconfig("kubernetes", server, "system:node:cp1",
				resourcetest.Ours().Certificate, embedded("a", "b")))(t, m, env)
		})},
	{Name: "kubelet's identity in a file instead of a link", Resource: kubeletID,
		Machine: resourcetest.All(withCA, withKubeletConf(server), put(resourcetest.CurrentPair, 0o600, "x")),
		Changes: []string{"renewed (it is not a symbolic link, so the kubelet cannot renew it)"}},

	{Name: "token for a kubelet", Resource: bootstrap, Machine: withCA,
		Changes: []string{"kubelet credentials: none → by bootstrap token"}},
	{Name: "recent token of a waiting kubelet", Resource: bootstrap, Machine: resourcetest.All(withCA,
		bootstrapToken(time.Minute), withKubeletConf(server))},
	{Name: "token of a run that was just interrupted", Resource: bootstrap, Machine: resourcetest.All(withCA,
		put(bootstrapConf, 0o600, kubeconfig("kubernetes", server, "tls-bootstrap-token-user",
			resourcetest.Ours().Certificate, "    token: zzzzzz.0123456789abcdef\n"))),
		Changes: []string{
			"kubelet credentials: by bootstrap token → by a new bootstrap token (it was left by an earlier run)"}},
	{Name: "token of an earlier run", Resource: bootstrap, Machine: resourcetest.All(withCA, bootstrapToken(time.Hour),
		withKubeletConf(server)),
		Changes: []string{
			"kubelet credentials: by bootstrap token → by a new bootstrap token (it was left by an earlier run)"}},
	{Name: "no token for a kubelet that joined", Resource: bootstrap, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "w1", 0), withKubeletConf(server))},
	{Name: "token for a kubelet of another cluster", Resource: bootstrap,
		Machine: resourcetest.All(withCA, kubeletPair(foreignCA, "w1", 0), withKubeletConf(server),
			bootstrapToken(time.Hour)),
		Changes: []string{"kubelet credentials: invalid → by bootstrap token (it was signed by a different CA)"}},
	{Name: "token for a kubelet that would take other credentials", Resource: bootstrap,
		Changes: []string{
			"kubelet credentials: invalid → by bootstrap token (it does not refer to the certificate that the " +
				"kubelet renews)"},
		Machine: resourcetest.All(withCA, func(t *testing.T, m *hosttest.Machine, env *resource.Env) {
			put(resourcetest.KubeletConf, 0o600, kubeconfig("kubernetes", server, "x", resourcetest.Ours().Certificate,
				embedded("a", "b")))(t, m, env)
		})},
	{Name: "kubelet that joined elsewhere", Resource: bootstrap, Machine: resourcetest.All(withCA,
		kubeletPair(resourcetest.Ours, "w1", 0), withKubeletConf("https://x:1")),
		Changes: []string{"kubelet.conf (it points to https://x:1 instead of " + server + ")"}},

	{Name: "kubelet that joined", Resource: joined, Machine: resourcetest.All(withCA, kubeletPair(resourcetest.Ours,
		"w1", 0), withKubeletConf(server))},
	{Name: "kubelet that joined, with a token left", Resource: joined,
		Machine: resourcetest.All(withCA, kubeletPair(resourcetest.Ours, "w1", 0), withKubeletConf(server),
			bootstrapToken(0)),
		Changes: []string{"bootstrap token: present → absent"}, Stays: []string{"path " + bootstrapConf}},
}

// secretsOn returns the lines of the keys, certificates and tokens on a machine.
func secretsOn(t *testing.T, m *hosttest.Machine, env *resource.Env) []string {
	t.Helper()
	hidden := []string{resourcetest.Token, resourcetest.Shared}
	for key := range m.State() {
		path, ok := strings.CutPrefix(key, "path ")
		if i, err := env.Files.Stat(path); !ok || err != nil || i.Type != 0 {
			continue
		}
		for line := range strings.Lines(resourcetest.Content(t, env, path)) {
			line = strings.TrimSpace(line)
			if len(line) > 60 {
				hidden = append(hidden, line, strings.TrimSpace(line[strings.Index(line, ":")+1:]))
			}
		}
	}
	return hidden
}

// TestCredentialsAreNotShown checks that no key or token appears in observations or diffs.
func TestCredentialsAreNotShown(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.Name, func(t *testing.T) {
			m, env := s.Start(t)
			for range 2 {
				o, err := s.Resource.Observe(t.Context(), env)
				if err != nil {
					t.Fatal(err)
				}
				shown, err := json.Marshal([]any{o, s.Resource.Diff(o)})
				if err != nil {
					t.Fatal(err)
				}

				for _, h := range secretsOn(t, m, env) {
					if strings.Contains(string(shown), h) {
						t.Errorf("%s shows %q", shown, h)
					}
				}

				if o.Blocked == "" {
					resourcetest.Settled(t, s.Resource, env)
				}
			}
		})
	}
}

// TestCredentialsOfANewCluster checks that planning works before the CA is installed, and that applying then fails.
func TestCredentialsOfANewCluster(t *testing.T) {
	for _, r := range []resource.Resource{apiCertificate, admin, kubeletID, bootstrap} {
		m, env := resourcetest.Scenario{Resource: r}.Start(t)
		o, err := r.Observe(t.Context(), env)
		if err != nil || o.State != resource.Absent || len(r.Diff(o)) != 1 {
			t.Errorf("%s is %v, %v", r.ID(), o, err)
		}

		before := m.State()
		if err := resource.Ensure(t.Context(), env, r); err == nil ||
			!strings.Contains(err.Error(), "the CA certificate "+pkiDir+"/ca.crt is missing") {
			t.Errorf("%s without its CA: %v", r.ID(), err)
		}
		if d := (resourcetest.Scenario{}).Differences(before, m.State()); len(d) > 0 {
			t.Errorf("%s changed %q", r.ID(), d)
		}
	}
}

// TestWhatComesIsChecked checks that nothing is written if the client returns the wrong certificate or secret.
func TestWhatComesIsChecked(t *testing.T) {
	for _, r := range []resource.Resource{apiCertificate, admin, kubeletID, bootstrap, serviceAccount,
		credential.CA{Name: "ca", Certificate: string(resourcetest.Ours().Certificate), Key: true}} {
		m, env := resourcetest.Scenario{Resource: r, Machine: directories}.Start(t)
		if _, ok := r.(credential.CA); !ok {
			withCA(t, m, env)
		}
		env.Sign = func(_ context.Context, _ resource.ID, request []byte) ([]byte, error) {
			return pki.Sign(foreignCA(), r.(resource.Certified).Requested(), request, time.Now())
		}
		env.Secret = func(context.Context, resource.ID, string) ([]byte, error) { return []byte("something else"), nil }
		before := m.State()

		err := resource.Ensure(t.Context(), env, r)
		if err == nil || strings.Contains(err.Error(), "something else") {
			t.Errorf("%s accepted or revealed invalid input: %v", r.ID(), err)
		}
		if d := (resourcetest.Scenario{}).Differences(before, m.State()); len(d) > 0 {
			t.Errorf("%s wrote %q", r.ID(), d)
		}
	}
}

// TestKubeconfigAsKubeadm checks that kubeconfigs are byte for byte what kubeadm writes.
func TestKubeconfigAsKubeadm(t *testing.T) {
	_, env := resourcetest.Scenario{Resource: admin, Machine: withCA}.Start(t)
	resourcetest.Settled(t, admin, env)
	got := resourcetest.Content(t, env, admin.Path)
	_, credentials, _ := strings.Cut(got, "  user:\n")
	if want := kubeconfig("kubernetes", server, "kubernetes-admin", resourcetest.Ours().Certificate,
		credentials); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}

	_, env = resourcetest.Scenario{Resource: kubeletID, Machine: withCA}.Start(t)
	resourcetest.Settled(t, kubeletID, env)
	if got, want := resourcetest.Content(t, env, resourcetest.KubeletConf), kubeconfig("kubernetes", server,
		"system:node:cp1", resourcetest.Ours().Certificate, rotated); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}

	i, err := env.Files.Stat(resourcetest.CurrentPair)
	if err != nil {
		t.Fatal(err)
	}
	name, ok := strings.CutPrefix(i.Link, resourcetest.KubeletPKI+"/kubelet-client-")
	if _, err := time.Parse("2006-01-02-15-04-05.pem", name); !ok || err != nil {
		t.Errorf("the kubelet's pair is %s", i.Link)
	}

	text := resourcetest.Content(t, env, resourcetest.CurrentPair)
	if c, k := strings.Index(text, "BEGIN CERTIFICATE"), strings.Index(text, "BEGIN EC PRIVATE KEY"); c < 0 || k < c {
		t.Errorf("the kubelet's pair has its certificate at %d and its key at %d", c, k)
	}
	_, env = resourcetest.Scenario{Resource: bootstrap, Machine: withCA}.Start(t)
	resourcetest.Settled(t, bootstrap, env)
	if got, want := resourcetest.Content(t, env, bootstrapConf), kubeconfig("kubernetes", server,
		"tls-bootstrap-token-user", resourcetest.Ours().Certificate, "    token: "+resourcetest.Token+
			"\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestRewrittenKubeconfigKeepsItsKey checks that drift is repaired without issuing a new certificate.
func TestRewrittenKubeconfigKeepsItsKey(t *testing.T) {
	_, env := resourcetest.Scenario{Resource: admin,
		Machine: resourcetest.All(withCA, adminOnMachine("https://x:1", 0, "# mine\n"))}.Start(t)
	before := resourcetest.Content(t, env, admin.Path)
	resourcetest.Settled(t, admin, env)
	_, credentials, _ := strings.Cut(strings.TrimSuffix(before, "# mine\n"), "  user:\n")
	if got := resourcetest.Content(t, env, admin.Path); !strings.HasSuffix(got, credentials) {
		t.Error("the certificate was replaced")
	}
}

func TestForeignCredentialsMakeRoomForTheToken(t *testing.T) {
	_, env := resourcetest.Scenario{Resource: bootstrap, Machine: resourcetest.All(withCA,
		kubeletPair(foreignCA, "w1", 0), withKubeletConf(server))}.Start(t)
	resourcetest.Settled(t, bootstrap, env)
	for _, path := range []string{resourcetest.KubeletConf, resourcetest.CurrentPair} {
		if _, err := env.Files.Stat(path); err == nil {
			t.Errorf("%s is still there, and the kubelet would use it", path)
		}
	}
	if _, err := env.Files.Stat(oldPair); err != nil {
		t.Errorf("the key was removed: %v", err)
	}
}

// TestJoinWaits checks that Apply waits for a kubelet that gets its certificate late.
func TestJoinWaits(t *testing.T) {
	for wait, restarts := range map[time.Duration]int{2 * time.Second: 0, 10 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) { checkJoin(t, wait, restarts) })
	}
}

// checkJoin checks the join of a kubelet that gets its certificate after a wait.
func checkJoin(t *testing.T, wait time.Duration, restarts int) {
	t.Helper()
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareUnit(systemd.KubeletUnit, true, true)
	var said []string
	env.Progress = func(message string) { said = append(said, message) }
	inBubble, err := pki.NewCA("kubernetes", pki.ECDSAP256, resourcetest.Year, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	put(pkiDir+"/ca.crt", 0o644, string(inBubble.Certificate))(t, m, env)
	withKubeletConf(server)(t, m, env)
	put(bootstrapConf, 0o600, "x")(t, m, env)
	o, err := joined.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	if d := joined.Diff(o); len(d) != 1 || d[0].String() != "joined: no → yes" {
		t.Errorf("changes = %v", d)
	}

	go func() {
		<-time.After(wait)
		kubeletPair(func() pki.KeyPair { return inBubble }, "w1", 0)(t, m, env)
	}()

	start := time.Now()
	resourcetest.Settled(t, joined, env)
	if took := time.Since(start); took < wait || took > wait+time.Second {
		t.Errorf("it took %v", took)
	}

	if !slices.Contains(said, "waiting for the kubelet to join: it has no certificate") {
		t.Errorf("progress = %q", said)
	}
	if _, err := env.Files.Stat(bootstrapConf); err == nil {
		t.Error("the token is still there")
	}
	if got := m.Restarts(systemd.KubeletUnit); got != restarts {
		t.Errorf("%d restarts after a wait of %v, want %d", got, wait, restarts)
	}
}

func TestJoinGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := hosttest.New("m", nil).Env(nil)
		start := time.Now()
		err := resource.Ensure(t.Context(), env, joined)
		if err == nil || !strings.Contains(err.Error(), "did not join within 2m0s: it has no certificate") ||
			time.Since(start) != 2*time.Minute {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := resource.Ensure(ctx, env, joined); !errors.Is(err, ctx.Err()) {
			t.Errorf("after an interruption: %v", err)
		}
	})
}
