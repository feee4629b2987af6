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
// loopback interface, under a memory limit. It runs no controllers and calls no webhooks. Close stops it and deletes
// its data.
type Opened struct {
	// Server is the address of the API server: "127.0.0.1:40123".
	Server string
	// Credentials give full access to the API server.
	Credentials Credentials
	// Objects is the number of objects in the backup.
	Objects int64

	dir         string
	dirLock     *os.File    // dir, locked so that other processes do not remove it
	etcd        *tls.Config // client TLS configuration for etcdURL
	etcdURL     string
	etcdFiles   credentialFiles
	confinement confinement
	processes   []*program
	exited      chan error // receives the exit error of each process
	client      *kube.Client
}

// pastStartTimeout is how long the temporary etcd or API server may take to become ready.
const pastStartTimeout = 3 * time.Minute

// startOpened starts a temporary etcd and API server from an archive, with their data in a new subdirectory of
// parentDir. say receives progress messages.
func startOpened(ctx context.Context, a *Archive, parentDir string, say func(string, ...any)) (*Opened, error) {
	if err := errors.Join(a.checkCA(pki.Kubernetes, time.Now()), a.checkServiceAccountKeys()); err != nil {
		return nil, err
	}
	opened, err := startEtcd(ctx, a, parentDir, say)
	if err != nil {
		return nil, err
	}

	say("starting an API server")
	if err := opened.serve(ctx, a); err != nil {
		opened.Close()
		return nil, err
	}
	return opened, nil
}

// startEtcd restores the archive's snapshot in a new subdirectory of parentDir, starts a temporary etcd member from it
// on the loopback interface, and waits until the member is healthy. On success, the caller must close the result.
func startEtcd(ctx context.Context, archive *Archive, parentDir string,
	say func(string, ...any)) (result *Opened, err error) {
	if err := archive.checkCA(pki.Etcd, time.Now()); err != nil {
		return nil, err
	}
	// The snapshot file and the database restored from it exist at the same time.
	if err := checkDiskSpace(parentDir, 2*archive.State, "opening a backup"); err != nil {
		return nil, inconclusiveError{err}
	}
	if err := sweep(parentDir); err != nil { // remove the directories that killed processes left behind
		return nil, err
	}

	opened := &Opened{exited: make(chan error, 2)} // room for etcd and the API server
	if opened.dir, err = os.MkdirTemp(parentDir, pastDir); err != nil {
		return nil, err
	}
	// The lock keeps sweep in other processes from removing the directory.
	if opened.dirLock, err = os.Open(opened.dir); err == nil {
		err = unix.Flock(int(opened.dirLock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(opened.dir))
	}
	defer func() {
		if err != nil {
			opened.Close()
		}
	}()

	limits, err := newScope(ctx)
	if err != nil {
		return nil, inconclusiveError{err}
	}
	opened.confinement = limits

	say("restoring the etcd snapshot")
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	peerURL := "https://127.0.0.1:" + ports[0]
	opened.etcdURL = "https://127.0.0.1:" + ports[1]
	if err := opened.restoreState(ctx, archive, peerURL); err != nil {
		return nil, err
	}

	// One certificate serves the member, its peer port and its clients.
	const user = "past"
	_, certs, err := opened.certify("etcd", user)
	if err != nil {
		return nil, err
	}
	opened.etcdFiles = certs
	if opened.etcd, err = certs.config(); err != nil {
		return nil, err
	}

	const gibibyte = 1 << 30
	quota := 2*archive.State + gibibyte // well above the snapshot's size, which may exceed etcd's default quota
	if err := opened.start(ctx, "etcd",
		"--name=past", "--data-dir=etcd", "--quota-backend-bytes="+strconv.FormatInt(quota, 10),
		"--log-level=warn", "--unsafe-no-fsync", // the data is disposable, and the live member needs the disk
		"--listen-client-urls="+opened.etcdURL, "--advertise-client-urls="+opened.etcdURL,
		"--cert-file="+certs.certificate, "--key-file="+certs.key, "--trusted-ca-file="+certs.ca, "--client-cert-auth",
		"--listen-peer-urls="+peerURL, "--initial-advertise-peer-urls="+peerURL, "--initial-cluster=past="+peerURL,
		"--peer-cert-file="+certs.certificate, "--peer-key-file="+certs.key, "--peer-trusted-ca-file="+certs.ca,
		"--peer-client-cert-auth",
	); err != nil {
		return nil, err
	}

	return opened, opened.await(ctx, "etcd", func(ctx context.Context) error {
		status := etcd.QueryServer(ctx, opened.etcd, opened.etcdURL, strings.TrimSuffix(registry, "/"))
		if status.Unhealthy != "" {
			return errors.New(status.Unhealthy)
		}
		opened.Objects = status.Holds // the number of keys below /registry
		return nil
	})
}

// await calls probe until it succeeds, a process of the temporary cluster exits, or the time is up. name identifies the
// awaited process in the error.
func (p *Opened) await(ctx context.Context, name string, probe func(ctx context.Context) error) error {
	waitCtx, cancel := context.WithTimeout(ctx, pastStartTimeout)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()

	for {
		err := probe(waitCtx)
		if err == nil {
			return nil
		}

		select {
		case exitErr := <-p.exited:
			return exitErr
		case <-tick.C:
		case <-waitCtx.Done():
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return inconclusiveError{fmt.Errorf("the temporary %s for the backup is not ready after %v: %w", name, pastStartTimeout, err)}
		}
	}
}

// serve starts an API server on top of the temporary etcd, and waits until it is ready. It sets p.Server,
// p.Credentials and p.client.
func (p *Opened) serve(ctx context.Context, archive *Archive) error {
	ports, err := freePorts(1)
	if err != nil {
		return err
	}

	const user, adminGroup = "kubewright-past", "system:masters"
	credentials, certs, err := p.certify("kube-apiserver", user, adminGroup)
	if err != nil {
		return err
	}
	keyFlags, err := p.writeAPIServerKeys(archive)
	if err != nil {
		return err
	}

	// The temporary cluster runs no Pods, so it needs no endpoints for the kubernetes Service and cannot call webhooks.
	// Without the watch cache, the API server does not load all objects into memory.
	flags := []string{
		"--bind-address=127.0.0.1", "--secure-port=" + ports[0], "--endpoint-reconciler-type=none",
		"--watch-cache=false", "--authorization-mode=RBAC",
		"--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
		"--etcd-servers=" + p.etcdURL, "--etcd-cafile=" + p.etcdFiles.ca,
		"--etcd-certfile=" + p.etcdFiles.certificate, "--etcd-keyfile=" + p.etcdFiles.key,
		"--client-ca-file=" + certs.ca, "--tls-cert-file=" + certs.certificate, "--tls-private-key-file=" + certs.key,
		"--service-account-issuer=https://kubernetes.default.svc",
	}

	if archive.Services != "" {
		flags = append(flags, "--service-cluster-ip-range="+archive.Services)
	}
	p.Server = "127.0.0.1:" + ports[0]
	p.Credentials = credentials
	kubeconfig, err := credentials.Kubeconfig(p.Server)
	if err != nil {
		return err
	}
	if err := p.start(ctx, "kube-apiserver", append(flags, keyFlags...)...); err != nil {
		return err
	}

	return p.await(ctx, "API server", func(ctx context.Context) (err error) {
		p.client, err = kube.Open(ctx, kubeconfig, []string{p.Server})
		return err
	})
}

// Close stops the processes and deletes their data.
func (p *Opened) Close() {
	if p.client != nil {
		p.client.Close()
	}
	for _, process := range p.processes {
		process.stop()
	}
	if p.confinement != nil {
		p.confinement.close()
	}
	_ = os.RemoveAll(p.dir) // the next start removes any leftovers
	_ = p.dirLock.Close()
}

// pastDir is the name prefix of the directories of temporary clusters.
const pastDir = ".past-"

// sweep removes the directories of temporary clusters whose owning process was killed. A running owner holds a lock on
// its directory, so a directory that can be locked is abandoned.
func sweep(parentDir string) error {
	dirs, err := filepath.Glob(filepath.Join(parentDir, pastDir+"*"))
	if err != nil {
		return err
	}

	for _, dir := range dirs {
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
	return nil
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

// exitDelay limits the wait for a server's exit status after a failed request.
const exitDelay = time.Second

// Use calls do, and cancels it if one of the processes exits. If do fails after such an exit, Use returns the reason
// for the exit, which explains more than a broken connection does.
func (p *Opened) Use(ctx context.Context, do func(ctx context.Context) error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	exited := make(chan error, 1)
	go func() {
		exited <- p.Wait(running)
		stop()
	}()

	err := do(running)
	if err == nil {
		return nil
	}
	select {
	case why := <-exited:
		return why
	case <-time.After(exitDelay):
		return err
	}
}

// Client returns a client for the API server. It is valid until Close.
func (p *Opened) Client() *kube.Client { return p.client }

// TempFile returns a private file on the disk of the temporary cluster. It has no name, so it outlives Close, but not
// this process.
func (p *Opened) TempFile() (*os.File, error) {
	f, err := os.CreateTemp(p.dir, "")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// restoreState creates the data directory of a single etcd member with the given peer URL from the archive's snapshot.
func (p *Opened) restoreState(ctx context.Context, a *Archive, peerURL string) error {
	snapshot := filepath.Join(p.dir, "snapshot")
	f, err := os.OpenFile(snapshot, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(a.WriteState(f), f.Close()); err != nil {
		return err
	}
	if err := p.run(ctx, "etcdutl", "snapshot", "restore", "snapshot", "--data-dir=etcd", "--name=past",
		"--initial-cluster=past="+peerURL, "--initial-advertise-peer-urls="+peerURL); err != nil {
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
		defer func() { _ = l.Close() }() // stays open until the end, so that the ports differ
		_, port, err := net.SplitHostPort(l.Addr().String())
		if err != nil {
			return nil, err
		}
		ports = append(ports, port)
	}
	return ports, nil
}
