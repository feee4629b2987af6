package e2e

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// small is a cluster with one control plane node and one worker, for tests that change its cluster file.
type small struct{ operator }

func newSmall(t *testing.T, name string) small {
	t.Helper()
	f := newFixture(t, name)
	f.machines(t, "up", "--count", "2")
	return small{newOperator(t, f, "")}
}

func (s small) applyWith(t *testing.T, more string) {
	t.Helper()
	s.write(t, filepath.Join(s.dir, "cluster.yaml"), s.fileOf(t, "m1", "m2")+more+"\n")
	if waits := s.applyRotation(t, 0); waits != "" {
		t.Fatalf("apply with %q reported waits; want none:\n%s", more, waits)
	}
	s.kube(t, "-n kube-system logs deployment/coredns --tail=1")
	s.planEmpty(t)
}

// verifies reports whether OpenSSL accepts the API server's certificate when it trusts only the given CA.
func (s small) verifies(t *testing.T, ca, name string) bool {
	t.Helper()
	return run(t, "openssl", "s_client", "-verify_return_error", "-no-CApath", "-no-CAstore", "-CAfile",
		filepath.Join(s.dir, ca), "-verify_hostname", name, "-connect", s.address(t, "m1")+":6443").code == 0
}

// TestOwnCAs starts with a typical corporate intermediate CA, switches to one under another root, and adds a dedicated
// kubelet CA.
func TestOwnCAs(t *testing.T) {
	s := newSmall(t, "owncas")
	must(t, "sh", "-ec", "cd '"+s.dir+`'; for n in 1 2; do
		openssl req -x509 -newkey rsa:2048 -nodes -days 900 -subj /CN=root$n -keyout root$n.key -out root$n.crt
		openssl req -x509 -newkey rsa:2048 -nodes -days 800 -subj /O=Example/CN=cluster -CA root$n.crt -CAkey root$n.key \
			-addext basicConstraints=critical,CA:TRUE,pathlen:0 -keyout own$n.key -out own$n.crt
		cat root$n.crt >>own$n.crt; done`)
	s.applyWith(t, "certificates: {authorities: {kubernetes: {certificate: own1.crt, key: own1.key}}}")
	if !s.verifies(t, "root1.crt", "m1") || s.verifies(t, "root1.crt", "api.example.com") {
		t.Error("the corporate root does not verify the API server, or verifies a name that it should not")
	}

	const names = "apiServer: {extraSANs: [api.example.com]}\n"
	before := s.containers(t, "m1") + s.running(t, "m1")
	s.applyWith(t, names+"certificates: {authorities: {kubernetes: {certificate: own1.crt}}}")
	if !s.verifies(t, "root1.crt", "api.example.com") || s.containers(t, "m1")+s.running(t, "m1") != before {
		t.Error("the new name is not served, or adding it caused a restart")
	}

	s.write(t, filepath.Join(s.dir, "old.crt"), s.on(t, "m1", "cat "+pkiDir+"ca.crt"))
	const next = "certificates: {authorities: {kubelet: {generation: 1}, " +
		"kubernetes: {generation: 2, certificate: own2.crt, key: own2.key"
	s.applyWith(t, next+"}}}")
	if !s.verifies(t, "old.crt", "m1") {
		t.Error("the old CA does not verify the API server")
	}
	r := s.try(t, "m1", kubectl+"--server=https://"+s.address(t, "m2")+":10250 get --raw /healthz")
	if !strings.Contains(r.Stderr, "logged in") {
		t.Errorf("a kubelet answers a certificate of the Kubernetes CA with %+v", r)
	}
	s.applyWith(t, next+", forget: 1}}}")
	if s.verifies(t, "old.crt", "m1") || !s.verifies(t, "root2.crt", "m1") {
		t.Error("the old CA still verifies the API server, or the new root does not")
	}
	testlog.Print(t, s.must(t, "certificates"))
	s.must(t, "reset", "--all", "--yes")
	s.on(t, "m1", "test ! -e /etc/kubernetes")
}

// TestEncryptionChanges turns encryption at rest on, changes the provider and the resources, and turns it off.
func TestEncryptionChanges(t *testing.T) {
	s := newSmall(t, "encryption")
	s.applyWith(t, "encryption: {provider: none}")
	s.kube(t, "create secret generic x --from-literal=a=b")
	s.kube(t, "create configmap x")

	for _, c := range []struct{ file, secret, configMap string }{
		{`{provider: aescbc, resources: ["*.*"]}`, "k8s:enc:aescbc", "k8s:enc:aescbc"},
		{"{provider: secretbox, generation: 2}", "k8s:enc:secretbox", ""},
		{"{provider: none, generation: 3}", "", ""},
	} {
		s.applyWith(t, "encryption: "+c.file)
		for of, want := range map[string]string{"secrets": c.secret, "configmaps": c.configMap} {
			stored := s.on(t, "m1", etcdctl(pkiDir+"etcd")+"get --print-value-only /registry/"+of+"/default/x")
			if !strings.HasPrefix(stored, cmp.Or(want, "k8s\x00")) {
				t.Errorf("with %s, etcd has %.30q among %s", c.file, stored, of)
			}
		}
		s.kube(t, "get secrets,configmaps,all -A")
	}

	s.on(t, "m1", "test ! -e /etc/kubernetes/encryption.yaml")
}

// rotateTokenKey rotates only the service account key. The rotation waits for kubelets to renew their tokens, until
// distrust forces them to.
func (s small) rotateTokenKey(t *testing.T) {
	checkRotated := s.expectRotation(t, "service-accounts")
	s.must(t, "certificates", "rotate", "--service-accounts")
	mentions(t, s.applyRotation(t, 0), "Pods with old tokens: kube-flannel/")
	s.must(t, "certificates", "distrust", "--service-accounts", "--apply", "--yes")
	checkRotated()
	for _, m := range s.names(t) {
		s.on(t, m, "for f in /var/lib/kubelet/pods/*/volumes/*projected/*/token; do kubectl --kubeconfig=/dev/null "+
			"--certificate-authority="+pkiDir+"ca.crt --server=https://"+s.address(t, "m1")+":6443 --token=$(cat $f) "+
			"get --raw /api || exit; done")
	}
	s.must(t, "status")
}

// recoverExpiredCAs recovers a cluster whose CAs have expired.
func (s small) recoverExpiredCAs(t *testing.T) {
	checkRotated := s.expectRotation(t, "kubernetes", "etcd", "front-proxy")
	for _, name := range pki.CAs() {
		both := []byte(s.on(t, "m1", "cat "+pkiDir+name+".{crt,key}"))
		pair, err := tls.X509KeyPair(both, both)
		if err != nil {
			t.Fatal(err)
		}
		ca := pair.Leaf
		ca.NotAfter = time.Now().Add(-time.Minute)
		der, err := x509.CreateCertificate(rand.Reader, ca, ca, ca.PublicKey, pair.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}

		for _, m := range s.names(t) {
			s.on(t, m, fmt.Sprintf("[ ! -e %s ] || printf %%s '%s' >%[1]s", pkiDir+name+".crt",
				pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
		}
	}

	s.machines(t, "restart", "--all")
	mentions(t, s.run(t, "status").stdout, "kubewright certificates rotate")
	s.run(t, "certificates", "rotate", "--ca", "kubernetes", "--ca", "etcd", "--ca", "front-proxy")
	s.applyRotation(t, 0)
	checkRotated()
	s.must(t, "status")
}
