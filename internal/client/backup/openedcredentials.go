package backup

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// A temporary cluster never signs anything with the keys in its backup. The live cluster usually still trusts those
// keys, so a certificate or token signed with them would be an irrevocable credential for the live cluster.

// pastValidity is the lifetime of a temporary cluster's certificates.
const pastValidity = 7 * 24 * time.Hour

// Credentials give full access to one opened backup and to nothing else. All fields are PEM.
type Credentials struct {
	CA          []byte `json:"ca"`
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
}

// Kubeconfig returns a kubeconfig for the API server at an address such as "127.0.0.1:40123". The credentials are
// embedded as data, so untrusted ones cannot make a client run a program or read a file.
func (c Credentials) Kubeconfig(server string) ([]byte, error) {
	return clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{"past": {Server: "https://" + server, CertificateAuthorityData: c.CA}},
		AuthInfos:      map[string]*api.AuthInfo{"past": {ClientCertificateData: c.Certificate, ClientKeyData: c.Key}},
		Contexts:       map[string]*api.Context{"past": {Cluster: "past", AuthInfo: "past"}},
		CurrentContext: "past",
	})
}

// newCredentials returns a certificate that is valid both for a loopback server and for its clients. It is signed by a
// new CA, whose key is discarded.
func newCredentials(now time.Time, user string, groups ...string) (Credentials, error) {
	ca, err := pki.NewCA("kubewright-past-ca", pki.ECDSAP256, pastValidity, now)
	if err != nil {
		return Credentials{}, err
	}
	key, request, err := pki.NewKeyAndRequest(pki.ECDSAP256)
	if err != nil {
		return Credentials{}, err
	}

	certificate, err := pki.Sign(ca, pki.Request{
		CommonName: user, Organizations: groups, Server: true, Client: true, DNSNames: []string{"localhost"},
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Algorithm: pki.ECDSAP256, Validity: pastValidity,
	}, request, now)
	return Credentials{CA: ca.Certificate, Certificate: certificate, Key: key}, err
}

// credentialFiles names the files that hold Credentials, relative to dir.
type credentialFiles struct {
	dir, ca, certificate, key string
}

func (f credentialFiles) config() (*tls.Config, error) {
	return Etcd{CA: filepath.Join(f.dir, f.ca), Certificate: filepath.Join(f.dir, f.certificate),
		Key: filepath.Join(f.dir, f.key)}.credentials()
}

// certify creates credentials for one process of the temporary cluster and writes them to the cluster's directory.
func (p *Opened) certify(program, user string, groups ...string) (Credentials, credentialFiles, error) {
	f := credentialFiles{dir: p.dir, ca: program + "-ca.crt", certificate: program + ".crt", key: program + ".key"}
	c, err := newCredentials(time.Now(), user, groups...)
	if err == nil {
		err = errors.Join(p.writeFile(f.ca, c.CA), p.writeFile(f.certificate, c.Certificate), p.writeFile(f.key, c.Key))
	}
	if err != nil {
		return c, f, inconclusiveError{fmt.Errorf("creating a temporary certificate for %s: %w", program, err)}
	}
	return c, f, nil
}

// writeAPIServerKeys writes the keys of the temporary API server and returns the flags that name their files. The
// encryption keys come from the backup. The service account key is new, because the live cluster would accept tokens
// that are signed with the backup's key.
func (p *Opened) writeAPIServerKeys(a *Archive) ([]string, error) {
	const signingKeyFile, encryptionFile = "service-account.key", "encryption.yaml"
	key, err := pki.NewKey(pki.ECDSAP256)
	if err == nil {
		err = p.writeFile(signingKeyFile, key)
	}

	flags := []string{
		"--service-account-key-file=" + signingKeyFile, "--service-account-signing-key-file=" + signingKeyFile,
	}
	if f, ok := a.Files[a.Keys.Encryption]; ok { // needed to read Secrets that are encrypted at rest
		err = errors.Join(err, p.writeFile(encryptionFile, f.Content))
		flags = append(flags, "--encryption-provider-config="+encryptionFile)
	}
	if err != nil {
		return nil, inconclusiveError{fmt.Errorf("writing the keys of the temporary API server: %w", err)}
	}
	return flags, nil
}

func (p *Opened) writeFile(name string, content []byte) error {
	return os.WriteFile(filepath.Join(p.dir, name), content, 0o600)
}

// checkCA returns an error unless the backup contains the named CA, unexpired and with the matching key.
func (a *Archive) checkCA(name string, now time.Time) error {
	path := a.Keys.Directory + "/" + name
	ca, err := pki.ParseCA(a.Files[path+".crt"].Content, a.Files[path+".key"].Content)
	if err != nil {
		return fmt.Errorf("the backup has no usable CA %s: %w", name, err)
	}
	if _, until := pki.Validity(ca.Certificate); now.After(until) {
		return fmt.Errorf("the backup has no usable CA %s: it expired on %s", name, until.UTC().Format(time.DateOnly))
	}
	return nil
}

// checkServiceAccountKeys returns an error unless an API server could load the backup's service account keys.
func (a *Archive) checkServiceAccountKeys() error {
	if _, err := keyutil.ParsePrivateKeyPEM(a.Files[a.Keys.ServiceAccount].Content); err != nil {
		return fmt.Errorf("the backup has no usable service account signing key: %w", err)
	}
	if _, err := keyutil.ParsePublicKeysPEM(a.Files[a.Keys.ServiceAccountPublic].Content); err != nil {
		return fmt.Errorf("the backup has no usable service account public key: %w", err)
	}
	return nil
}
