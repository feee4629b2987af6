package kubeconfig

import (
	"crypto/tls"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

func TestClientReadsItsCertificateFromTheEnvironment(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("User", r.TLS.PeerCertificates[0].Subject.CommonName)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	jane, err := pki.NewCA("jane", pki.ECDSAP256, time.Hour, time.Now())
	check(err)

	file, variable, err := WithoutCredentials(New("prod", "jane", server.URL, ca, jane.Certificate, jane.Key))
	check(err)
	if strings.Contains(string(file), "client-key") || strings.Contains(string(file), "PRIVATE KEY") {
		t.Errorf("the kubeconfig contains the key:\n%s", file)
	}
	name, value, _ := strings.Cut(variable, "=")
	t.Setenv(name, value)
	config, err := clientcmd.RESTConfigFromKubeConfig(file)
	check(err)
	client, err := rest.HTTPClientFor(config)
	check(err)
	response, err := client.Get(server.URL)
	check(err)
	check(response.Body.Close())
	if user := response.Header.Get("User"); user != "jane" {
		t.Errorf("the server saw the user %q", user)
	}
}
