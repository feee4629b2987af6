package e2e

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestSingleSignOn adds the two files from docs/operate/access.md to a running cluster, using a test OIDC issuer.
func TestSingleSignOn(t *testing.T) {
	_, o := newHosts(t, "sso", 1)
	here := o.on(t, "m1", "echo ${SSH_CLIENT%% *}")
	o.on(t, "m1", "echo "+here+" login.example.com >>/etc/hosts")
	i := newIssuer(t, here)
	file := strings.Replace(o.file(t, "addons: {metricsServer: {disabled: true}}\n"),
		"[control-plane]", "[control-plane, worker]", 1)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	o.must(t, "apply", "--yes")

	recipe := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(
		must(t, "cat", "../../docs/operate/access.md"), -1)
	if len(recipe) != 2 {
		t.Fatalf("the page has %d YAML blocks, want 2", len(recipe))
	}
	o.write(t, filepath.Join(o.dir, "authentication.yaml"), strings.Replace(recipe[0][1],
		"url: https://login.example.com", fmt.Sprintf("url: %s\n    certificateAuthority: %q", i.url, i.ca), 1))
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+recipe[1][1])
	o.must(t, "apply", "--yes")
	o.nothing(t, "with single sign-on")

	as := func(audience, command string) string {
		return "kubectl --server=https://" + o.address(t, "m1") + ":6443 --token=" + i.token(t, audience) +
			" --certificate-authority=/etc/kubernetes/pki/ca.crt " + command + " 2>&1; true"
	}
	o.eventually(t, "the token to be accepted", as("kubernetes", "get nodes"), `"oidc:jane" cannot list`)
	o.kube(t, "create clusterrolebinding sso-admins --clusterrole=cluster-admin --group=oidc:admins")
	o.eventually(t, "the group binding to take effect", as("kubernetes", "get nodes -o name"), "node/m1")
	mentions(t, o.on(t, "m1", as("another", "get --raw /api")), "Unauthorized")
	mentions(t, o.must(t, "status"), " is healthy")
}

// issuer is an OIDC provider at login.example.com.
type issuer struct {
	url, ca string
	key     *rsa.PrivateKey
}

func newIssuer(t *testing.T, address string) issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	l, err := net.Listen("tcp", address+":0")
	if err != nil {
		t.Fatal(err)
	}
	url := fmt.Sprint("https://login.example.com:", l.Addr().(*net.TCPAddr).Port)

	// One document serves as both the discovery document and the key set.
	document := fmt.Sprintf(`{"issuer": %q, "jwks_uri": "%[1]s/keys", "keys": [{"kty": "RSA", "e": "AQAB", "n": %q}]}`,
		url, base64.RawURLEncoding.EncodeToString(key.N.Bytes()))
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(
		func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(document)) })}}
	s.StartTLS() // its certificate is for *.example.com
	t.Cleanup(s.Close)
	return issuer{url, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})), key}
}

// token returns an ID token for the user jane in the group admins.
func (i issuer) token(t *testing.T, audience string) string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString
	signed := text([]byte(`{"alg": "RS256"}`)) + "." + text(fmt.Appendf(nil,
		`{"iss": %q, "aud": %q, "sub": "jane", "groups": ["admins"], "exp": %d}`,
		i.url, audience, time.Now().Add(time.Hour).Unix()))
	digest := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, digest[:])
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + text(signature)
}
