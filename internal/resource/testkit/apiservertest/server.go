// Package apiservertest runs a bundle's etcd and kube-apiserver on the loopback interface, for tests with the build tag
// "programs". No controllers run, so Jobs never finish, workloads never start, and no garbage is collected.
package apiservertest

import (
	"bytes"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var programs = flag.String("programs", "", "directory with a bundle's programs; hack/with-programs.sh sets it")

// logTail is the number of bytes of each program's output that a failed test prints.
const logTail = 1000

// Server is an API server and the credentials of its administrator.
type Server struct {
	// Dir is the working directory of the programs. It holds the kubeconfig "conf", the CA's certificate "ca.crt", and
	// the key pair "a.crt" and "a.key", which all servers and clients use.
	Dir string
	// Env is an in-memory host that has the same files in its root directory.
	Env *resource.Env
	// API connects from Env.
	API kubeapi.API
}

// Start runs etcd and an API server until the test ends.
func Start(t testing.TB) Server {
	t.Helper()
	s := New(t)
	s.StartAPIServer(t, "--etcd-servers="+s.StartEtcd(t, "etcd"))
	return s
}

// New picks a server's address and writes its CA certificate, key pair and kubeconfig. It starts nothing.
func New(t testing.TB) Server {
	t.Helper()
	address := FreeAddress(t)
	ca := resourcetest.Ours()
	s := Server{Dir: t.TempDir(), Env: hosttest.New("m", nil).Env(nil),
		API: kubeapi.API{Kubeconfig: "/conf", Servers: []string{address}}}
	s.Env.Kube = &kube.Pool{}
	t.Cleanup(s.Env.Kube.Close)

	// One key pair serves as both the servers' and the administrator's certificate.
	const issuedAgo = 0
	crt, key := resourcetest.Pair(ca, pki.Request{CommonName: "admin", Organizations: []string{"system:masters"},
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Server: true, Client: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, issuedAgo)
	encode := base64.StdEncoding.EncodeToString
	s.WriteFile(t, "ca.crt", string(ca.Certificate))
	s.WriteFile(t, "a.crt", crt)
	s.WriteFile(t, "a.key", key)
	s.WriteFile(t, "conf", fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://%s", certificate-authority-data: %s}}]
users: [{name: a, user: {client-certificate-data: %s, client-key-data: %s}}]`,
		address, encode(ca.Certificate), encode([]byte(crt)), encode([]byte(key))))
	return s
}

// WriteFile writes a file to both Dir and Env.
func (s Server) WriteFile(t testing.TB, name, content string) {
	t.Helper()
	resourcetest.WriteFile(t, s.Env, "/"+name, content)
	if err := os.WriteFile(filepath.Join(s.Dir, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// StartEtcd starts an etcd cluster of one member, and returns its URL.
func (s Server) StartEtcd(t testing.TB, dataDir string) string {
	t.Helper()
	url := "https://" + FreeAddress(t)
	s.StartProgram(t, fmt.Sprintf(`etcd --data-dir=%s --unsafe-no-fsync --listen-client-urls=%s
		--advertise-client-urls=%[2]s --listen-peer-urls=%s --initial-advertise-peer-urls=%[3]s
		--initial-cluster=default=%[3]s --cert-file=a.crt --key-file=a.key --trusted-ca-file=ca.crt`,
		dataDir, url, "http://"+FreeAddress(t)))
	return url
}

// StartAPIServer starts the API server and waits until it is ready. The flags must include --etcd-servers.
func (s Server) StartAPIServer(t testing.TB, flags string) (stop func()) {
	t.Helper()
	stop = s.StartProgram(t, fmt.Sprintf(`kube-apiserver --bind-address=127.0.0.1 --secure-port=%d
		--advertise-address=127.0.0.1 --endpoint-reconciler-type=none --authorization-mode=RBAC
		--etcd-cafile=ca.crt --etcd-certfile=a.crt --etcd-keyfile=a.key
		--tls-cert-file=a.crt --tls-private-key-file=a.key --client-ca-file=ca.crt
		--service-account-key-file=a.key --service-account-signing-key-file=a.key --service-account-issuer=a %s`,
		netip.MustParseAddrPort(s.API.Servers[0]).Port(), flags))

	// The API server creates the system namespaces in the background.
	for _, path := range []string{"/readyz", "/api/v1/namespaces/kube-public", "/api/v1/namespaces/default"} {
		why, err := resource.Poll(t.Context(), s.Env, 500*time.Millisecond, 2*time.Minute,
			func(context.Context) (string, error) {
				if out, err := Command(t, s.Dir, "kubectl get --raw "+path).CombinedOutput(); err != nil {
					return fmt.Sprintf("%v: %s", err, out), nil
				}
				return "", nil
			})
		if why != "" || err != nil {
			t.Fatal("the API server is not ready:", why, err)
		}
	}
	return stop
}

// StartProgram runs a command line until stop is called or the test ends.
func (s Server) StartProgram(t testing.TB, line string) (stop func()) {
	t.Helper()
	var log bytes.Buffer
	c := Command(t, s.Dir, line)
	c.Stderr = &log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}

	stop = sync.OnceFunc(func() {
		// The exit status of a killed program has no meaning.
		_ = c.Process.Kill()
		_ = c.Wait()
		if t.Failed() {
			t.Logf("the log of %s ends with:\n%s", filepath.Base(c.Path), log.Bytes()[max(0, log.Len()-logTail):])
		}
	})
	t.Cleanup(stop)
	return stop
}

// Program returns the path of one of the bundle's programs.
func Program(t testing.TB, name string) string {
	t.Helper()
	if *programs == "" {
		t.Fatal("this test needs a bundle's programs; run it with hack/with-programs.sh")
	}
	return filepath.Join(*programs, name)
}

// Command returns a command that runs one of the bundle's programs in dir. The line is split at spaces.
func Command(t testing.TB, dir, line string) *exec.Cmd {
	t.Helper()
	words := strings.Fields(line)
	c := exec.CommandContext(t.Context(), Program(t, words[0]), words[1:]...)
	c.Dir = dir
	c.Env = []string{"HOME=" + dir, "KUBECONFIG=" + filepath.Join(dir, "conf")}
	return c
}

// FreeAddress returns a loopback address and port on which nothing listens.
func FreeAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}
