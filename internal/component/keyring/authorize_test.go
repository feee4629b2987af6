package keyring

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func bootstrap() credential.KubeletBootstrap { return credential.KubeletBootstrap{} }

func leaf(name string) credential.Certificate {
	return credential.Certificate{Path: credential.PKIDir + "/" + name, Request: pki.Request{CA: pki.Kubernetes,
		CommonName: name, Client: true, Algorithm: pki.ECDSAP256, Validity: time.Hour}}
}

func request(t *testing.T) []byte {
	t.Helper()
	key, err := pki.NewKey(pki.ECDSAP256)
	if err != nil {
		t.Fatal(err)
	}
	r, err := pki.NewRequest(key)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestSign(t *testing.T) {
	keys := freshKeys(t, clustertest.RingCluster(t, ""))
	at := clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}
	k := ring(t, at, at.Fetch)
	certificate, err := k.Sign(t.Context(), "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
		request(t))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(certificate)
	parsed, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}

	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(keys[credential.CACertificatePath(pki.Kubernetes)])
	if _, err := parsed.Verify(x509.VerifyOptions{Roots: pool, DNSName: "kubernetes"}); err != nil ||
		parsed.Subject.CommonName != "kube-apiserver" {
		t.Errorf("%s: %v", parsed.Subject, err)
	}

	for _, tt := range []struct {
		name, host string
		of         resource.ID
		want       string
	}{
		{"another host's", "cp2", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
			"cp2 is not authorized to request a signature for certificate /etc/kubernetes/pki/apiserver"},
		{"an unplanned certificate", "cp1", credential.Certificate{Path: credential.PKIDir + "/admin"}.ID(),
			"is not authorized to request a signature"},
		{"not a certificate", "cp1", resource.ID{Kind: "file", Name: "/etc/x"},
			"is not authorized to request a signature"},
		{"a resource that uses a secret", "cp1", credential.CA{Name: pki.Kubernetes}.ID(),
			"is not authorized to request a signature"},
		{"an unknown host", "w99", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
			"is not authorized to request a signature"},
		{"an unknown CA", "cp1", credential.Certificate{Path: credential.PKIDir + "/strange"}.ID(),
			"unknown CA strange"},
	} {
		if got, err := k.Sign(t.Context(), tt.host, tt.of, request(t)); err == nil || got != nil ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v; want %s", tt.name, err, tt.want)
		}
	}

	if _, err := k.Sign(t.Context(), "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(),
		[]byte("x")); err == nil {
		t.Error("a malformed request is signed")
	}
	// Workers get certificates, but no signing keys.
	if _, err := k.Sign(t.Context(), "w1", leaf("w1").ID(), request(t)); err != nil {
		t.Error(err)
	}
}

func TestSecret(t *testing.T) {
	keys := freshKeys(t, clustertest.RingCluster(t, ""))
	at := clustertest.Machines{"cp1": keys, "cp2": keys, "cp3": keys}
	k := ring(t, at, at.Fetch)
	account := credential.SharedFile{Path: credential.ServiceAccountKey}.ID()
	authority := credential.CA{Name: pki.Kubernetes}.ID()
	for _, tt := range []struct {
		name, host string
		of         resource.ID
		secret     string
		content    []byte
		want       string
	}{
		{"a shared file", "cp1", account, credential.ServiceAccountKey, keys[credential.ServiceAccountKey], ""},
		{"a key of a CA", "cp1", authority, "ca.key", keys[credential.CAKeyPath(pki.Kubernetes)], ""},
		{"another name", "cp1", account, credential.EncryptionConfig, nil, "is not authorized"},
		{"a name that is a path", "cp1", account, "/etc/shadow", nil, "is not authorized"},
		{"an unplanned resource", "cp2", account, credential.ServiceAccountKey, nil, "is not authorized"},
		{"a certificate resource", "cp1", credential.Certificate{Path: credential.PKIDir + "/apiserver"}.ID(), "ca.key",
			nil,
			"is not authorized"},
		{"the token, which only workers use", "cp1", bootstrap().ID(), credential.BootstrapTokenSecret, nil,
			"is not authorized"},
		{"a shared file for a worker", "w1", account, credential.ServiceAccountKey, nil,
			"w1 is not a control plane; only control planes receive keys"},
		{"a key for a worker", "w1", authority, "ca.key", nil,
			"w1 is not a control plane; only control planes receive keys"},
	} {
		content, err := k.Secret(t.Context(), tt.host, tt.of, tt.secret)
		switch {
		case tt.want == "" && (err != nil || !slices.Equal(content, tt.content)):
			t.Errorf("%s: %d bytes, %v", tt.name, len(content), err)
		case tt.want != "" && (err == nil || content != nil || !strings.Contains(err.Error(), tt.want)):
			t.Errorf("%s: %v; want %s", tt.name, err, tt.want)
		}
	}

	one, err := k.Secret(t.Context(), "w1", bootstrap().ID(), credential.BootstrapTokenSecret)
	if err != nil {
		t.Fatal(err)
	}

	other, err := k.Secret(t.Context(), "w2", bootstrap().ID(), credential.BootstrapTokenSecret)
	if id, secret, _ := strings.Cut(string(one), "."); err != nil || !slices.Equal(one, other) || len(id) != 6 ||
		len(secret) != 16 {
		t.Errorf("the tokens of two workers have %d and %d bytes, equal: %t, %v", len(one), len(other),
			slices.Equal(one, other), err)
	}
}
