package server_test

import (
	"encoding/base64"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// A user certificate is issued with the host's credentials. That needs no lock and changes nothing on the host.
func TestCertify(t *testing.T) {
	h := newHost(t)
	a := kubetest.New()
	t.Cleanup(a.Close)
	h.write(t, "/etc/kubernetes/admin.conf", string(a.Kubeconfig))
	before := h.State()
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if dir, last := path.Split(r.URL.Path); last == "approval" {
			go a.Put(`{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: ` +
				path.Base(dir) + `},
				status: {certificate: ` + base64.StdEncoding.EncodeToString([]byte("signed")) + `}}`)
		}
		return nil
	})

	c, _ := h.connect(t)
	u := kubeapi.UserCertificate{API: kubeapi.API{Servers: []string{a.Address}}, Request: []byte("request"),
		TTL: time.Hour}
	if got, err := c.Certify(t.Context(), u); err != nil || string(got) != "signed" {
		t.Fatalf("Certify = %q, %v", got, err)
	}

	for name, state := range h.State() {
		if before[name] != state {
			t.Errorf("%s changed: %s", name, state)
		}
	}

	a.Close()
	u.API.Servers = []string{"127.0.0.1:1"}
	if _, err := c.Certify(t.Context(), u); err == nil {
		t.Error("Certify succeeded without an API server")
	}
}

// A bootstrap token is created without the host's lock, and is not stored on the host.
func TestJoin(t *testing.T) {
	h := newHost(t)
	a := kubetest.New()
	t.Cleanup(a.Close)
	h.write(t, "/etc/kubernetes/admin.conf", string(a.Kubeconfig))
	before := h.State()
	c, _ := h.connect(t)
	made, err := c.Join(t.Context(), kubeapi.JoinToken{API: kubeapi.API{Servers: []string{a.Address}}, TTL: time.Hour})
	id, _, _ := strings.Cut(made.Token, ".")
	if err != nil || a.Object(kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "kube-system",
		Name: "bootstrap-token-" + id}) == nil {
		t.Errorf("the API does not know the token: %v", err)
	}

	for name, state := range h.State() {
		if before[name] != state {
			t.Errorf("%s changed: %s", name, state)
		}
	}
}

// Reports are collected concurrently and without the host's lock. A failing report does not affect the others.
func TestLook(t *testing.T) {
	h := newHost(t)
	h.write(t, "/etc/kubernetes/pki/x.crt", "rubbish")
	before := h.State()
	c, _ := h.connect(t)
	nodes := kubenode.NodesReport{API: kubeapi.API{Servers: []string{"127.0.0.1:1"}}}
	found, err := c.Look(t.Context(), []resource.Report{credential.CertificatesReport{}, nodes})
	if err != nil {
		t.Fatal(err)
	}

	var certificates []credential.CertificateFound
	if why := found.Get(credential.CertificatesReport{}, &certificates); why != "" || len(certificates) != 1 ||
		certificates[0].Path != "/etc/kubernetes/pki/x.crt" {
		t.Errorf("certificates = %+v, %s", certificates, why)
	}
	if why := found.Get(nodes, &[]kubenode.NodeFound{}); !strings.Contains(why, "kubeconfig") {
		t.Errorf("the nodes report failed with %q, want an error about the kubeconfig", why)
	}

	for name, state := range h.State() {
		if before[name] != state {
			t.Errorf("%s changed: %s", name, state)
		}
	}
}
