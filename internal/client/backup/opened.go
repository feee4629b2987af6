package backup

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Opened is a temporary cluster started from a backup. It consists of one etcd member and an API server on this host's
// loopback interface. It runs no controllers and calls no webhooks. Close stops it and deletes its data.
type Opened struct {
	// Server is the address of the API server: "127.0.0.1:40123".
	Server string
	// Credentials give full access to the API server. Kubeconfig contains them, for clients on this host.
	Credentials Credentials
	Kubeconfig  []byte
	// Objects is the number of objects in the backup.
	Objects int64

	dir       string
	dirLock   *os.File    // dir, locked so that other processes do not remove it
	etcd      *tls.Config // client TLS configuration for etcdURL
	etcdURL   string
	etcdFiles credentialFiles
	processes []*program
	exited    chan error // receives the exit error of each process
	client    *kube.Client
}

// pastStartTimeout is how long the temporary etcd or API server may take to become ready.
const pastStartTimeout = 3 * time.Minute

// startOpened starts a temporary cluster from an archive.
func startOpened(ctx context.Context, a *Archive, within string, say func(string, ...any)) (*Opened, error) {
	if err := errors.Join(a.checkCA(pki.Kubernetes, time.Now()), a.checkServiceAccountKeys()); err != nil {
		return nil, err
	}
	p, err := startEtcd(ctx, a, within, say)
	if err != nil {
		return nil, err
	}

	say("starting an API server")
	if err := p.serve(ctx, a); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// startEtcd starts only the etcd member of a temporary cluster, in a new subdirectory of within.
func startEtcd(ctx context.Context, a *Archive, within string, say func(string, ...any)) (past *Opened, err error) {
	if err := a.checkCA(pki.Etcd, time.Now()); err != nil {
		return nil, err
	}
	if err := checkDiskSpace(within, 2*a.State, "opening a backup"); err != nil {
		return nil, inconclusiveError{err}
	}
	if err := sweep(within); err != nil {
		return nil, err
	}

	p := &Opened{exited: make(chan error, 2)}
	if p.dir, err = os.MkdirTemp(within, pastDir); err != nil {
		return nil, err
	}
	if p.dirLock, err = os.Open(p.dir); err == nil {
		err = unix.Flock(int(p.dirLock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(p.dir))
	}
	defer func() {
		if err != nil {
			p.Close()
		}
	}()

	say("restoring the etcd snapshot")
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	peer := "https://127.0.0.1:" + ports[0]
	p.etcdURL = "https://127.0.0.1:" + ports[1]
	if err := p.restoreState(ctx, a, peer); err != nil {
		return nil, err
	}

	_, c, err := p.certify("etcd", "past")
	if err != nil {
		return nil, err
	}
	p.etcdFiles = c
	if p.etcd, err = c.config(); err != nil {
		return nil, err
	}

	if err := p.start("etcd",
		"--name=past", "--data-dir=etcd", "--quota-backend-bytes="+strconv.FormatInt(2*a.State+1<<30, 10),
		"--log-level=warn",
		"--listen-client-urls="+p.etcdURL, "--advertise-client-urls="+p.etcdURL, "--cert-file="+c.certificate,
		"--key-file="+c.key, "--trusted-ca-file="+c.ca, "--client-cert-auth",
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=past="+peer,
		"--peer-cert-file="+c.certificate, "--peer-key-file="+c.key, "--peer-trusted-ca-file="+c.ca,
		"--peer-client-cert-auth",
	); err != nil {
		return nil, err
	}

	return p, p.await(ctx, "etcd", func(ctx context.Context) error {
		found := etcd.QueryServer(ctx, p.etcd, p.etcdURL, strings.TrimSuffix(registry, "/"))
		if found.Unhealthy != "" {
			return errors.New(found.Unhealthy)
		}
		p.Objects = found.Holds
		return nil
	})
}

// await polls the named process until it responds, exits or times out.
func (p *Opened) await(ctx context.Context, name string, answers func(ctx context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, pastStartTimeout)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()

	for {
		err := answers(limited)
		if err == nil {
			return nil
		}

		select {
		case why := <-p.exited:
			return why
		case <-tick.C:
		case <-limited.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return inconclusiveError{fmt.Errorf("the temporary %s for the backup is not ready after %v: %w", name, pastStartTimeout, err)}
		}
	}
}

// serve starts the temporary API server.
func (p *Opened) serve(ctx context.Context, a *Archive) error {
	ports, err := freePorts(1)
	if err != nil {
		return err
	}

	credentials, c, err := p.certify("kube-apiserver", "kubewright-past", "system:masters")
	if err != nil {
		return err
	}
	keyFlags, err := p.writeAPIServerKeys(a)
	if err != nil {
		return err
	}

	flags := []string{
		"--bind-address=127.0.0.1", "--secure-port=" + ports[0], "--endpoint-reconciler-type=none",
		"--watch-cache=false", "--authorization-mode=RBAC",
		"--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
		"--etcd-servers=" + p.etcdURL, "--etcd-cafile=" + p.etcdFiles.ca,
		"--etcd-certfile=" + p.etcdFiles.certificate, "--etcd-keyfile=" + p.etcdFiles.key,
		"--client-ca-file=" + c.ca, "--tls-cert-file=" + c.certificate, "--tls-private-key-file=" + c.key,
		"--service-account-issuer=https://kubernetes.default.svc",
	}

	if a.Services != "" {
		flags = append(flags, "--service-cluster-ip-range="+a.Services)
	}
	p.Server = "127.0.0.1:" + ports[0]
	p.Credentials = credentials
	if p.Kubeconfig, err = credentials.Kubeconfig(p.Server); err != nil {
		return err
	}
	if err := p.start("kube-apiserver", append(flags, keyFlags...)...); err != nil {
		return err
	}

	return p.await(ctx, "API server", func(ctx context.Context) (err error) {
		p.client, err = kube.Open(ctx, p.Kubeconfig, []string{p.Server})
		return err
	})
}

// Close stops the processes and deletes their data.
func (p *Opened) Close() {
	if p.client != nil {
		p.client.Close()
	}
	for i := len(p.processes) - 1; i >= 0; i-- { // an API server hangs if its etcd stops first
		p.processes[i].stop()
	}
	_ = os.RemoveAll(p.dir) // the next start removes any leftovers
	_ = p.dirLock.Close()
}

// pastDir is the name prefix of the directories of temporary clusters.
const pastDir = ".past-"

// sweep removes the directories of temporary clusters whose owning process was killed.
func sweep(within string) error {
	left, err := filepath.Glob(filepath.Join(within, pastDir+"*"))
	for _, dir := range left {
		d, err := os.Open(dir)
		if err != nil {
			continue // already removed
		}
		if unix.Flock(int(d.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			err = os.RemoveAll(dir)
		}
		if err := errors.Join(err, d.Close()); err != nil {
			return err
		}
	}
	return err
}

// Wait blocks until ctx is done or one of the processes exits, and returns the cause.
func (p *Opened) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case why := <-p.exited:
		return why
	}
}

// restoreState creates the etcd data directory from the archive's snapshot.
func (p *Opened) restoreState(ctx context.Context, a *Archive, peer string) error {
	snapshot := filepath.Join(p.dir, "snapshot")
	f, err := os.OpenFile(snapshot, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(a.WriteState(f), f.Close()); err != nil {
		return err
	}
	if err := runProgram(ctx, p.dir, "etcdutl", "snapshot", "restore", "snapshot", "--data-dir=etcd", "--name=past",
		"--initial-cluster=past="+peer, "--initial-advertise-peer-urls="+peer); err != nil {
		return err
	}
	return os.Remove(snapshot)
}

// freePorts returns n unused TCP ports on the loopback interface.
func freePorts(n int) ([]string, error) {
	var ports []string
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		_, port, err := net.SplitHostPort(l.Addr().String())
		if err != nil {
			return nil, err
		}
		ports = append(ports, port)
	}
	return ports, nil
}
