//go:build programs

package all_test

import (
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
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

var programsDir = flag.String("programs", "", "directory with etcd and kube-apiserver, for TestAddonsWithAPIServer")

// A real API server validates the add-ons' objects, sets defaults and tracks the owners of fields.
func TestAddonsWithAPIServer(t *testing.T) {
	if *programsDir == "" {
		t.Fatal("needs -programs DIR/usr/local/bin, after: kubewright bundle unpack VERSION programs DIR")
	}
	dir, ca := t.TempDir(), resourcetest.Ours()
	crt, key := resourcetest.Pair(ca, pki.Request{CommonName: "admin", Organizations: []string{"system:masters"},
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Server: true, Client: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, 0)
	for name, content := range map[string]string{"ca.crt": string(ca.Certificate), "a.crt": crt, "a.key": key} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	etcd, peer, server := freeLoopbackPort(t), freeLoopbackPort(t), freeLoopbackPort(t)
	startProgram(t, dir, fmt.Sprintf(`etcd --data-dir=etcd --listen-client-urls=http://%s
		--advertise-client-urls=http://%[1]s --listen-peer-urls=http://%s --initial-advertise-peer-urls=http://%[2]s
		--initial-cluster=default=http://%[2]s`, etcd, peer))
	startProgram(t, dir, fmt.Sprintf(`kube-apiserver --etcd-servers=http://%s --bind-address=127.0.0.1 --secure-port=%d
		--advertise-address=192.0.2.1 --tls-cert-file=a.crt --tls-private-key-file=a.key --client-ca-file=ca.crt
		--service-account-key-file=a.key --service-account-signing-key-file=a.key --service-account-issuer=a
		--authorization-mode=RBAC`, etcd, server.Port()))

	env, encode := hosttest.New("m", nil).Env(nil), base64.StdEncoding.EncodeToString
	env.Kube = &kube.Pool{}
	t.Cleanup(env.Kube.Close)
	resourcetest.WriteFile(t, env, "/conf", fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://%s", certificate-authority-data: %s}}]
users: [{name: a, user: {client-certificate-data: %s, client-key-data: %s}}]`,
		server, encode(ca.Certificate), encode([]byte(crt)), encode([]byte(key))))
	api := kubeapi.API{Kubeconfig: "/conf", Servers: []string{server.String()}}
	why, err := resource.Poll(t.Context(), env, time.Second, 2*time.Minute, func(ctx context.Context) (string, error) {
		if _, err := api.Open(ctx, env); err != nil {
			return kubeapi.RetryProbe(ctx, err)
		}
		return "", nil
	})
	if why != "" || err != nil {
		t.Fatal(why, err)
	}
	addonCluster{t, env, api}.checkLifecycle()
}

func freeLoopbackPort(t *testing.T) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return netip.MustParseAddrPort(l.Addr().String())
}

// startProgram runs a command line in dir until the test ends.
func startProgram(t *testing.T, dir, line string) {
	t.Helper()
	words := strings.Fields(line)
	c := exec.CommandContext(t.Context(), filepath.Join(*programsDir, words[0]), words[1:]...)
	c.Dir = dir
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // the context kills the program
}
