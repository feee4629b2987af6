package renewal

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/host/lock"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	day, year = 24 * time.Hour, resourcetest.Year
	scheduler = "scheduler.service"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func request(ca, name string, dns ...string) pki.Request {
	return pki.Request{CA: ca, CommonName: name, DNSNames: dns, Client: true, Server: len(dns) > 0,
		Algorithm: pki.ECDSAP256, Validity: year}
}

func member(file, name string) credential.Certificate {
	return credential.Certificate{Path: credential.PKIDir + "/etcd/" + file, Request: request(pki.Etcd, name, name)}
}

type host struct {
	*hosttest.Machine
	Settings
	t      *testing.T
	lock   lock.File
	leaves []resource.Resource
}

// newHost returns a fake host on which the given certificates have just been applied.
func newHost(t *testing.T, leaves ...resource.Resource) *host {
	h := &host{Machine: hosttest.New("m", nil), t: t, lock: lock.File{Path: filepath.Join(t.TempDir(), "lock")}}
	h.write("/proc/sys/kernel/random/boot_id", "1")
	h.write(credential.PKIDir+"/ca.crt", string(resourcetest.Ours().Certificate))
	h.write(etcdCA, string(resourcetest.Ours().Certificate))
	for _, l := range leaves {
		h.add(l, "")
	}
	return h
}

func (h *host) write(path, text string) {
	check(h.t, h.Env(nil).Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(text)))
}

func (h *host) apply(l resource.Resource) resource.Encoded {
	env := h.Env(nil)
	env.Sign = resourcetest.Signer(l)
	check(h.t, resource.Ensure(h.t.Context(), env, l))
	e, err := resource.Encode(l)
	check(h.t, err)
	return e
}

func (h *host) add(l resource.Resource, reader string) {
	h.leaves, h.Certificates = append(h.leaves, l), append(h.Certificates, h.apply(l))
	if reader != "" {
		h.DeclareUnit(reader, true, true)
		h.Readers = append(h.Readers,
			h.apply(systemd.Unit{Name: reader, Active: true, Enabled: true, RestartOn: []resource.ID{l.ID()}}))
	}
}

func (h *host) save() {
	text, err := json.Marshal(h.Settings)
	check(h.t, err)
	h.write(SettingsPath, string(text))
}

func (h *host) runAt(at time.Duration) error {
	h.save()
	h.SetClock(at)
	return Run(h.t.Context(), h.Env(nil), h.lock)
}

// upToDate reports whether an apply would find nothing to change.
func (h *host) upToDate() bool {
	for _, l := range h.leaves {
		o, err := l.Observe(h.t.Context(), h.Env(nil))
		check(h.t, err)
		if len(l.Diff(o)) > 0 {
			return false
		}
	}
	return true
}

func controlPlane(t *testing.T) *host {
	h := newHost(t, member("server", "cp"))
	for _, ca := range []string{pki.Kubernetes, pki.Etcd} {
		h.write(credential.PKIDir+"/"+ca+".key", string(resourcetest.Ours().Key))
	}
	h.add(credential.Kubeconfig{Path: "/etc/kubernetes/scheduler.conf", Cluster: "c", Server: "https://cp",
		Request: request(pki.Kubernetes, "scheduler")}, scheduler)
	return h
}

// etcdHost returns the etcd host e1, whose certificates are signed by plane.
func etcdHost(t *testing.T, plane *host) *host {
	server := member("server", "e1")
	peer := member("peer", "e1")
	plane.Grants = map[string]map[string]pki.Request{
		"e1": {server.ID().String(): server.Request, peer.ID().String(): peer.Request},
		"e2": {member("other", "e2").ID().String(): member("other", "e2").Request},
	}

	plane.save()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = Serve(context.Background(), plane.Env(nil), conn) // the client sees the error
		}
	})
	t.Cleanup(func() { _ = l.Close(); serving.Wait() })
	h := newHost(t, server, peer)
	h.Signers = []string{"no port, so it fails", l.Addr().String()}
	h.Identities = []string{server.Path, peer.Path}
	return h
}

func TestFiveYears(t *testing.T) {
	plane := controlPlane(t)
	dedicated := etcdHost(t, plane)
	plane.APIServer = resource.StaticPod{Name: "kube-apiserver"}
	starts := 0
	start := func() {
		starts++
		plane.SetRuntime(&hosttest.Runtime{
			Pods: []*cri.PodSandbox{{Id: "p", Metadata: &cri.PodSandboxMetadata{Name: "kube-apiserver-m"},
				Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system"},
				Annotations: map[string]string{"kubernetes.io/config.source": "file"}}},
			Containers: []*cri.Container{{Id: "c", PodSandboxId: "p", State: cri.ContainerState_CONTAINER_RUNNING,
				CreatedAt: plane.Env(nil).Kernel.Now().UnixNano()}}})
	}

	start()
	plane.Before = func(op string) error {
		if op == "stop container c" {
			start()
		}
		return nil
	}

	for at := day; at < 5*year; at += 7 * day {
		for _, h := range []*host{plane, dedicated} {
			if err := h.runAt(at); err != nil || !h.upToDate() {
				t.Fatalf("day %d: something is still due; %v", at/day, err)
			}
		}
	}

	if got := plane.Restarts(scheduler); got != 7 || starts != 3 {
		t.Errorf("%d restarts of the scheduler, %d starts of the API server; want 7, 3", got, starts)
	}
}

func TestOnlyAgeCounts(t *testing.T) {
	h := controlPlane(t)
	h.apply(member("server", "changed by an apply that was interrupted"))
	h.save()
	before := h.State()
	check(t, Run(t.Context(), h.Env(nil), nil)) // a nil lock: Run must not need it
	if !maps.Equal(before, h.State()) {
		t.Error("the machine was changed")
	}
}

func TestNotDuringAnApply(t *testing.T) {
	h := controlPlane(t)
	release, _, err := h.lock.TryLock(protocol.Holder{})
	check(t, err)
	if err := h.runAt(2 * year); err != nil || h.upToDate() {
		t.Errorf("during the apply: renewed %v, %v", h.upToDate(), err)
	}
	release()
	if err := h.runAt(2 * year); err != nil || !h.upToDate() {
		t.Errorf("after the apply: renewed %v, %v", h.upToDate(), err)
	}
}

func TestWithoutEtcdOnlyWhenUrgent(t *testing.T) {
	for at, want := range map[time.Duration]bool{250 * day: false, 310 * day: true, 2 * year: true} {
		h := controlPlane(t)
		h.Lock = &Lock{CA: etcdCA}
		if err := h.runAt(at); (err == nil) != want || h.upToDate() != want {
			t.Errorf("day %d: renewed %v, %v", at/day, h.upToDate(), err)
		}
	}
}

func TestKubeletOnlyWhenExpired(t *testing.T) {
	h := controlPlane(t)
	h.add(credential.KubeletIdentity{Cluster: "c", Server: "https://cp",
		Request: request(pki.Kubernetes, "system:node:cp")}, systemd.KubeletUnit)
	for want, at := range []time.Duration{year - day, year + day} {
		check(t, h.runAt(at))
		if got := h.Restarts(systemd.KubeletUnit); got != want || !h.upToDate() {
			t.Errorf("day %d: %d restarts, valid %v", at/day, got, h.upToDate())
		}
	}
}

func TestNoRestartWithoutACertificate(t *testing.T) {
	h := controlPlane(t)
	h.write(credential.PKIDir+"/ca.key", "damaged")
	if err := h.runAt(250 * day); err == nil || h.Restarts(scheduler) != 0 {
		t.Errorf("%d restarts, %v", h.Restarts(scheduler), err)
	}
}

func TestCrashAnywhere(t *testing.T) {
	for n, crashed := 1, true; crashed; n++ {
		crashed = false
		plane := controlPlane(t)
		for _, h := range []*host{plane, etcdHost(t, plane)} {
			done := 0
			h.Before = func(op string) error {
				done++
				if done > n && !strings.HasSuffix(op, SettingsPath) {
					crashed = true
					return errors.New("crashed")
				}
				return nil
			}

			_ = h.runAt(250 * day)
			h.Before = nil
			if err := h.runAt(250 * day); err != nil || !h.upToDate() || plane.Restarts(scheduler) == 0 {
				t.Fatalf("after %d operations: renewed %v, %d restarts, %v", n, h.upToDate(), plane.Restarts(scheduler),
					err)
			}
		}
	}
}

func TestSignerRefuses(t *testing.T) {
	ours := resourcetest.Ours()
	e1 := member("server", "e1").Request
	for name, c := range map[string]struct {
		ca      pki.KeyPair
		shows   pki.Request
		ago     time.Duration
		file    string
		refused bool
	}{
		"its own certificate":        {ours, e1, 0, "server", false},
		"another host's certificate": {ours, e1, 0, "other", true},
		"an unknown host":            {ours, member("server", "e3").Request, 0, "server", true},
		"an etcd client":             {ours, request(pki.Etcd, "e1"), 0, "server", true},
		"another CA":                 {resourcetest.NewCA(), e1, 0, "server", true},
		"an expired identity":        {ours, e1, year + day, "server", true},
	} {
		h := etcdHost(t, controlPlane(t))
		certificate, key := resourcetest.Pair(c.ca, c.shows, c.ago)
		h.write("/shown.crt", certificate)
		h.write("/shown.key", key)
		config, err := systemd.HTTPAnswers{CA: etcdCA, Certificate: "/shown", ServerName: signerName}.TLS(h.Env(nil))
		check(t, err)

		csr, err := pki.NewUserRequest([]byte(key), "another name", nil)
		check(t, err)
		got, err := requestCertificate(t.Context(), config, nil, h.Signers[1],
			signRequest{member(c.file, "").ID(), csr})
		if (err != nil) != c.refused {
			t.Errorf("%s: requestCertificate() = %v; want refused: %t", name, err, c.refused)
		} else if why := pki.Problem(got, []byte(key), ours.Certificate, e1, time.Now()); err == nil && why != "" {
			t.Errorf("%s: the certificate has the problem %q; want none", name, why)
		}
	}
}
