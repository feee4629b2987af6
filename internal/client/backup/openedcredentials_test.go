package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// archiveWithKeys returns an archive that has a cluster's keys but no etcd snapshot.
func archiveWithKeys(t *testing.T) *Archive {
	t.Helper()
	a := &Archive{Files: map[string]File{}}
	a.Keys = Keys{Directory: "/pki", ServiceAccount: "/pki/sa.key", ServiceAccountPublic: "/pki/sa.pub",
		Encryption: "/encryption.yaml"}
	for _, name := range []string{pki.Kubernetes, pki.Etcd} {
		ca, err := pki.NewCA(name, pki.ECDSAP256, time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		a.Files["/pki/"+name+".crt"] = File{Content: ca.Certificate}
		a.Files["/pki/"+name+".key"] = File{Content: ca.Key}
	}

	private, public, err := pki.NewServiceAccount(pki.ECDSAP256)
	if err != nil {
		t.Fatal(err)
	}
	a.Files["/pki/sa.key"] = File{Content: private}
	a.Files["/pki/sa.pub"] = File{Content: public}
	return a
}

func TestOpenedBackupHasItsOwnKeys(t *testing.T) {
	a := archiveWithKeys(t)
	p := &Opened{dir: t.TempDir()}
	own, _, err := p.certify("one", "user")
	if err != nil {
		t.Fatal(err)
	}

	other, _, err := p.certify("other", "user")
	if err != nil {
		t.Fatal(err)
	}

	if why := pki.Invalid(own.Certificate, own.Key, own.CA, "user", time.Now()); why != "" {
		t.Errorf("the certificate is invalid for its own CA: %s", why)
	}
	if pki.Invalid(own.Certificate, own.Key, other.CA, "user", time.Now()) == "" {
		t.Error("two servers share a CA")
	}
	if _, err := p.writeAPIServerKeys(a); err != nil {
		t.Fatal(err)
	}

	written, err := filepath.Glob(filepath.Join(p.dir, "*"))
	if err != nil || len(written) == 0 {
		t.Fatalf("writeAPIServerKeys() wrote %q, %v; want at least one file", written, err)
	}

	for _, name := range written {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for path, f := range a.Files {
			if bytes.Equal(content, f.Content) {
				t.Errorf("%s is the cluster's %s", filepath.Base(name), path)
			}
		}
	}
}

// A temporary cluster does not use the backup's keys, but they are still checked because a restore needs them.
func TestOpeningChecksTheKeysOfTheBackup(t *testing.T) {
	for _, c := range []struct{ file, replacement, want string }{
		{"ca.key", "etcd/ca.key", "no usable CA ca: the private key does not match"},
		{"etcd/ca.key", "ca.key", "no usable CA etcd/ca: the private key does not match"},
		{"ca.crt", "missing", "no usable CA ca"},
		{"sa.key", "missing", "no usable service account signing key"},
		{"sa.pub", "missing", "no usable service account public key"},
	} {
		a := archiveWithKeys(t)
		a.Files["/pki/"+c.file] = a.Files["/pki/"+c.replacement]
		if _, err := startOpened(t.Context(), a, t.TempDir(), t.Logf); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.file, err, c.want)
		}
	}

	a := archiveWithKeys(t)
	if err := a.checkCA(pki.Kubernetes, time.Now()); err != nil {
		t.Error(err)
	}
	if err := a.checkCA(pki.Kubernetes, time.Now().Add(2*time.Hour)); err == nil {
		t.Error("an expired CA is accepted")
	}
}
