package operation_test

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/protocol"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// manyHosts holds in-memory machines, a cluster file that lists them, and a fake bundle.
type manyHosts struct {
	cluster  *cluster.Cluster
	bundle   *bundle.Bundle
	blobs    map[string][]byte
	machines map[string]*manyHost
	agents   sync.WaitGroup
	dial     func(name string) (io.ReadWriteCloser, error) // set if the hosts are in another process
}

type manyHost struct {
	machine *hosttest.Machine
	facts   facts.Host
}

// scalePool is the format of a pool whose settings depend on a number.
const scalePool = `- name: p%d
  labels: {size: "%[2]d"}
  taints: [{key: size, value: "%[2]d", effect: NoSchedule}]
  kubelet: {maxPods: %[2]d}
  runtime: {maxConcurrentDownloads: %[2]d, handlers: [{name: crun, binary: /usr/bin/crun}]}
  hostPreparation: {journalSize: %[2]dG, sysctls: {vm.swappiness: "%[2]d"}}
`

func newManyHosts(t *testing.T, n int) *manyHosts {
	t.Helper()
	file := `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: many
hosts:
- {name: "c[1-3]", address: "10.0.0.[1-3]", roles: [control-plane]}
`
	pools := "pools:\n"
	for block := 0; 3+250*block < n; block++ {
		last := min(250, n-3-250*block)
		pool := ""
		if *pooled {
			pool = fmt.Sprintf(", pool: p%d", block)
			pools += fmt.Sprintf(scalePool, block, 10+block)
		}
		file += fmt.Sprintf("- {name: \"w%02d-[001-%03d]\", address: \"10.1.%d.[1-%d]\", roles: [worker]%s}\n", block,
			last, block, last, pool)
	}

	file += pools + "network: {podRanges: [10.128.0.0/11]}\n" // 8192 nodes
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	m := &manyHosts{cluster: &cluster.Cluster{Cluster: spec}, machines: map[string]*manyHost{},
		blobs: map[string][]byte{}}
	m.addPrograms(t)

	contents := new(hosttest.Contents)
	for _, h := range spec.Hosts {
		m.machines[h.Name] = &manyHost{
			machine: hosttest.New(h.Name, contents),
			facts: facts.Host{
				BootID: h.Name, Hostname: h.Name, OS: facts.OS{ID: "debian", Version: "12",
					Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64", Arch: "amd64",
				Virtualization: "kvm", CPUs: 4, Memory: 8 << 30, Cgroup: 2, Systemd: 252, RaisePriority: true,
				LoadModules: true, Packages: "apt",
				Addresses: []netip.Addr{netip.MustParseAddr(h.Address)}, Free: map[string]uint64{"/var/lib": 40 << 30,
					"/": 40 << 30},
				Identity: facts.Identity{Machine: "machine of " + h.Name},
			},
		}
	}

	steps, _ := m.components(all.Input{Cluster: m.cluster, Hosts: m.facts()})
	for _, h := range m.machines {
		must(t, h.machine.Env(nil).Files.Write(bootFile, resource.Attributes{}, strings.NewReader("boot 1\n")))
		h.machine.DeclareUnit("systemd-journald.service", true, true)
		h.machine.SetRuntime(&hosttest.Runtime{})
	}

	for _, s := range steps {
		for _, r := range s.Resources {
			switch r := r.(type) {
			case kernel.Sysctl:
				m.machines[s.Host].machine.DeclareSysctl(r.Name, "0", "")
			case kernel.Module:
				m.machines[s.Host].machine.DeclareModule(r.Name, resource.ModuleAvailable)
			}
		}
	}
	return m
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (m *manyHosts) facts() map[string]facts.Host {
	all := map[string]facts.Host{}
	for name, h := range m.machines {
		all[name] = h.facts
	}
	return all
}

// places maps the binaries of the fake bundle to their paths.
var places = map[string]string{
	"runc": "usr/local/bin/runc", "containerd": "usr/local/bin/containerd",
	"containerd-shim-runc-v2": "usr/local/bin/containerd-shim-runc-v2",
	"ctr":                     "usr/local/bin/ctr", "crictl": "usr/local/bin/crictl", "cni": "opt/cni/bin/cni",
	"kubernetes": "usr/local/bin/kubernetes",
}

// addPrograms builds a bundle of small binaries.
func (m *manyHosts) addPrograms(t *testing.T) {
	t.Helper()
	m.bundle = &bundle.Bundle{Kubernetes: "v1.37.1", Platform: "linux/amd64",
		Parts: []bundle.Part{{Kind: bundle.Image, Name: "registry.k8s.io/pause:3.10.2"}}}
	for name, path := range places {
		var b bytes.Buffer
		z, err := zstd.NewWriter(&b)
		must(t, err)
		archive := tar.NewWriter(z)
		content := []byte(strings.Repeat("program "+name, 1000))
		must(t, archive.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: path, Mode: 0o755,
			Size: int64(len(content))}))

		_, err = archive.Write(content)
		must(t, errors.Join(err, archive.Close(), z.Close()))
		digest := resource.DigestOf(b.Bytes())
		m.blobs[digest] = b.Bytes()
		hash, err := v1.NewHash(digest)
		must(t, err)
		m.bundle.Parts = append(m.bundle.Parts, bundle.Part{Kind: bundle.Programs, Name: name,
			Blobs: []bundle.Blob{{Digest: hash, Size: int64(b.Len()), MediaType: bundle.ProgramLayer, Title: name}}})
	}
}

func (m *manyHosts) Open(digest string) (io.ReadCloser, error) {
	b, ok := m.blobs[digest]
	if !ok {
		return nil, errors.New("there is no " + digest)
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

// components returns the standard host components, without the resources that need the tools of a real machine.
func (m *manyHosts) components(w all.Input) ([]plan.Step, []plan.Finding) {
	steps, problems := all.Hosts(m.bundle)(w)
	for i := range steps {
		steps[i].Resources = slices.DeleteFunc(steps[i].Resources, func(r resource.Resource) bool {
			kind := r.ID().Kind
			return kind == "packages" || kind == "images"
		})
	}
	problems = slices.DeleteFunc(problems, func(p plan.Finding) bool { return strings.Contains(p.Message, "packages") })
	return steps, problems
}

func (m *manyHosts) options() options {
	o := engine.Options{Cluster: m.cluster, Connect: m.connect, Blobs: m,
		Events: func(event.Event) {}, Holder: agent.Holder{Run: "one"}}
	return options{o, operation.Apply{Components: m.components}}
}

func (m *manyHosts) connect(_ context.Context, host v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
	if m.dial != nil {
		return m.dial(host.Name)
	}
	there, here := newWire(nil, nil)
	m.agents.Go(func() { m.agent(host.Name, there) })
	return here, nil
}

func (m *manyHosts) agent(name string, stream io.ReadWriteCloser) {
	h := m.machines[name]
	// Ignore the agent's error: the session sees it through the stream.
	_ = server.Serve(context.Background(), stream, server.ServeOptions{Env: *h.machine.Env(nil), Facts: h.look,
		Lock: h})
}

func (h *manyHost) look(_ context.Context, env *resource.Env) (facts.Host, error) {
	f := h.facts
	f.Clock = env.Kernel.Now()
	var i facts.Inventory
	for file, v := range map[string]any{files.IdentityPath: &f.Identity, protocol.InventoryFile: &i} {
		r, err := env.Files.Open(file)
		if err != nil {
			continue // the file does not exist yet
		}
		if err := json.NewDecoder(r).Decode(v); err != nil {
			return f, err
		}
	}

	f.Identity.Machine = h.facts.Identity.Machine
	if len(i.Hosts) > 0 {
		f.Inventory = &i
	}
	return f, nil
}

// TryLock always succeeds, because only one run uses the machine.
func (h *manyHost) TryLock(agent.Holder) (func(), *agent.Holder, error) { return func() {}, nil, nil }
