//go:build programs

package helm_test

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
	"github.com/kubewright/kubewright/internal/resource/helm"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

var programs = flag.String("programs", "", "directory with etcd, kube-apiserver, kubectl and helm")

// server is a real API server without controllers, so its Jobs never finish and its workloads never start.
type server struct {
	dir    string
	env    *resource.Env
	runner helm.Runner
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

// command returns a command for one of the programs.
func command(t *testing.T, dir, line string) *exec.Cmd {
	t.Helper()
	if *programs == "" {
		t.Fatal("needs -programs DIR/usr/local/bin, after: kubewright bundle unpack VERSION programs DIR")
	}
	words := strings.Fields(line)
	c := exec.CommandContext(t.Context(), filepath.Join(*programs, words[0]), words[1:]...)
	c.Dir, c.Env = dir, []string{"HOME=" + dir, "KUBECONFIG=" + filepath.Join(dir, "conf")}
	return c
}

func startServer(t *testing.T) server {
	t.Helper()
	dir, address, ca := t.TempDir(), freeAddress(t), resourcetest.Ours()
	crt, key := resourcetest.Pair(ca, pki.Request{CommonName: "admin", Organizations: []string{"system:masters"},
		Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Server: true, Client: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, 0)
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for name, content := range map[string]string{"ca.crt": string(ca.Certificate), "a.crt": crt, "a.key": key,
		"conf": fmt.Sprintf(`current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://%s", certificate-authority-data: %s}}]
users: [{name: a, user: {client-certificate-data: %s, client-key-data: %s}}]`,
			address, encode(string(ca.Certificate)), encode(crt), encode(key))} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	etcd, peer := "http://"+freeAddress(t), "http://"+freeAddress(t)
	for _, line := range []string{
		fmt.Sprintf(`etcd --data-dir=etcd --unsafe-no-fsync --listen-client-urls=%s --advertise-client-urls=%[1]s
			--listen-peer-urls=%s --initial-advertise-peer-urls=%[2]s --initial-cluster=default=%[2]s`, etcd, peer),
		fmt.Sprintf(`kube-apiserver --etcd-servers=%s --bind-address=127.0.0.1 --secure-port=%d
			--advertise-address=192.0.2.1 --tls-cert-file=a.crt --tls-private-key-file=a.key --client-ca-file=ca.crt
			--service-account-key-file=a.key --service-account-signing-key-file=a.key --service-account-issuer=a`,
			etcd, netip.MustParseAddrPort(address).Port()),
	} {
		c := command(t, dir, line)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	}
	machine, err := local.New("/")
	if err != nil {
		t.Fatal(err)
	}
	s := server{dir, machine.Env(), helm.Runner{Host: "cp1", Program: filepath.Join(*programs, "helm"),
		API: kubeapi.API{Kubeconfig: filepath.Join(dir, "conf"), Servers: []string{address}}}}
	s.env.Kube = &kube.Pool{}
	t.Cleanup(func() {
		s.env.Kube.Close()
		_ = machine.Close()
	})
	s.await(t, "the API server", func(ctx context.Context) bool {
		_, err := s.runner.Open(ctx, s.env)
		return err == nil
	})
	return s
}

func (s server) await(t *testing.T, what string, done func(context.Context) bool) {
	t.Helper()
	why, err := resource.Poll(t.Context(), &resource.Env{}, 200*time.Millisecond, time.Minute,
		func(ctx context.Context) (string, error) {
			if done(ctx) {
				return "", nil
			}
			return "timed out waiting for " + what, nil
		})
	if why != "" || err != nil {
		t.Fatal(why, err)
	}
}

// run runs kubectl or helm, and returns its output. The line is split at spaces.
func (s server) run(t *testing.T, line string) string {
	t.Helper()
	out, err := command(t, s.dir, line).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
	return string(out)
}

// plan returns everything that a plan shows about a resource.
func (s server) plan(t *testing.T, r resource.Resource) string {
	t.Helper()
	o, err := r.Observe(t.Context(), s.env)
	if err != nil {
		t.Fatal(err)
	}
	text := o.Blocked + o.Warning + o.Note
	for _, c := range r.Diff(o) {
		text += "\n" + c.String() + strings.Join(c.Lines, "\n")
	}
	return text
}

// apply applies a resource, and checks that the next plan is empty.
func (s server) apply(t *testing.T, r resource.Resource) {
	t.Helper()
	if err := r.Apply(t.Context(), s.env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if p := s.plan(t, r); p != "" {
		t.Fatalf("the second plan is not empty: %s", p)
	}
}
