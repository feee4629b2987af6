package credential_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestCertificatesReport(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	if got, err := (credential.CertificatesReport{}).Look(t.Context(), env); err != nil ||
		len(got) > 0 {
		t.Fatalf("a fresh machine has %v, %v", got, err)
	}

	ca := resourcetest.Ours()
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/ca.crt", string(ca.Certificate))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/ca.key", string(ca.Key))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/etcd/server.crt", "rubbish")
	k := credential.Kubeconfig{Path: "/etc/kubernetes/admin.conf", Cluster: "c", Server: "https://x:6443",
		Request: pki.Request{CA: pki.Kubernetes, CommonName: "kubernetes-admin", Client: true, Algorithm: pki.ECDSAP256,
			Validity: time.Hour}}
	env.Sign = resourcetest.Signer(k)
	if err := resource.Ensure(t.Context(), env, k); err != nil {
		t.Fatal(err)
	}

	found, err := credential.CertificatesReport{}.Look(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, c := range found {
		got = append(got, c.Path+" "+c.Name+" "+c.Problem)
		if (c.Problem == "" && c.CA != (c.Name == "kubernetes")) ||
			(c.Name == "kubernetes-admin" && time.Until(c.Until) > time.Hour) {
			t.Errorf("Look() lists %+v; want only kubernetes to be a CA, and kubernetes-admin to expire within an hour",
				c)
		}
	}

	want := "/etc/kubernetes/pki/ca.crt kubernetes |/etc/kubernetes/pki/etcd/server.crt  the file contains no certificate|/etc/kubernetes/admin.conf kubernetes-admin "
	if strings.Join(got, "|") != want {
		t.Errorf("Look() lists %q; want %q", strings.Join(got, "|"), want)
	}
}

func TestCertificatesReportDuringRotation(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	old := resourcetest.Ours()
	next := resourcetest.NewCA()
	leaf, _ := resourcetest.Pair(next, pki.Request{CommonName: "kube-apiserver", Server: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, 0)
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/apiserver.crt", leaf+string(next.Certificate))
	resourcetest.WriteFile(t, env, "/etc/kubernetes/pki/ca.crt", string(old.Certificate)+string(next.Certificate))

	c, err := credential.CertificatesReport{}.Look(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	if len(c) != 3 || c[0].Issuer != "kubernetes" || c[0].IssuerKeyID != c[2].KeyID || c[1].KeyID == c[2].KeyID ||
		c[1].IssuerKeyID != c[1].KeyID {
		t.Errorf("Look() = %+v; want a certificate, a self-signed CA with another key ID, and the certificate's CA", c)
	}
}

func TestCertificatesReportIgnoresSettingsOfOtherPrograms(t *testing.T) {
	for name, wantProblems := range map[string]int{
		"cloud.conf": 0, "admin.conf": 1, "super-admin.conf": 1, "controller-manager.conf": 1, "scheduler.conf": 1,
		"kubelet.conf": 1, "bootstrap-kubelet.conf": 1,
	} {
		env := hosttest.New("m", nil).Env(nil)
		resourcetest.WriteFile(t, env, "/etc/kubernetes/"+name, "[Global]\nauth-url=https://keystone.example\n")
		found, err := credential.CertificatesReport{}.Look(t.Context(), env)
		if err != nil || len(found) != wantProblems {
			t.Errorf("with INI text in %s, Look() = %+v, %v; want %d problems", name, found, err, wantProblems)
		}
	}
}
