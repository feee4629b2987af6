package installed_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// node is a host with a kubelet, a network plugin, an exporter and a unit that runs at boot.
type node struct {
	*hosttest.Machine
	t        *testing.T
	env      *resource.Env
	recorded []resource.Resource
}

func newNode(t *testing.T) *node {
	blob := resourcetest.ArchiveOf(t, [2]string{"usr/local/bin/kubernetes", "binary"})
	n := &node{Machine: hosttest.New("m", nil), t: t}
	n.env = n.Env(func(context.Context, string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(blob)), nil
	})

	config := files.NewFile("/var/lib/kubelet/config.yaml", "maxPods: 110")
	unitFile := func(name string) files.File {
		return files.NewFile("/etc/systemd/system/"+name, resourcetest.UnitText)
	}
	exporterFile := unitFile("kubewright-exporter.service")
	n.recorded = []resource.Resource{
		files.Program{Name: "kubernetes", Path: "/usr/local/bin/kubernetes", Blob: resource.DigestOf(blob),
			Commands: []string{"kubelet", "kubectl"}},
		config, unitFile("kubelet.service"), exporterFile, unitFile("boot.service"),
		files.NewFile("/etc/motd", "hello"),
		files.Link{Path: "/etc/cni/net.d/00.conflist", Target: "10-flannel.conflist"},
		systemd.Unit{Name: "kubelet.service", Active: true, Enabled: true, RestartOn: []resource.ID{config.ID()}},
		systemd.Unit{Name: "kubewright-exporter.service", Active: true, Enabled: true,
			RestartOn: []resource.ID{exporterFile.ID()}},
		systemd.Unit{Name: "boot.service", Enabled: true},
	}
	n.apply()
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) apply() {
	for _, r := range n.recorded {
		n.must(resource.Ensure(n.t.Context(), n.env, r))
	}
}

func (n *node) write(path, content string) { resourcetest.WriteFile(n.t, n.env, path, content) }

// expect checks the differences. An essential one ends with "!".
func (n *node) expect(scope installed.Scope, want ...string) {
	n.t.Helper()
	result := installed.Compare(n.t.Context(), n.env, n.recorded, scope)
	got := lists.Map(result.Differences, func(d installed.Difference) string {
		if d.Essential {
			return d.Describe(kinds.Display) + "!"
		}
		return d.Describe(kinds.Display)
	})
	if !slices.Equal(got, want) || len(result.Unknown) > 0 {
		n.t.Errorf("Compare() = %q, with unknown %v; want %q", got, result.Unknown, want)
	}
}

func TestDamageIsNamedAndOneApplyRepairsIt(t *testing.T) {
	remove := func(path string) func(*node) { return func(n *node) { n.must(n.env.Files.Remove(path)) } }
	write := func(path, content string) func(*node) { return func(n *node) { n.write(path, content) } }
	chmod := func(path string) func(*node) {
		return func(n *node) { n.must(n.env.Files.SetAttributes(path, resource.Attributes{Mode: 0o600})) }
	}
	setUnit := func(name, state string) func(*node) { return func(n *node) { n.SetUnit(name, state) } }

	const binary, config = "/usr/local/bin/kubernetes", "/var/lib/kubelet/config.yaml"
	const unit, exporter = "/etc/systemd/system/kubelet.service", "kubewright-exporter.service"
	for want, damage := range map[string]func(*node){
		"program /usr/local/bin/kubernetes is missing!":               remove(binary),
		"program /usr/local/bin/kubernetes was changed!":              write(binary, "BINARY"),
		"program /usr/local/bin/kubernetes is not executable!":        chmod(binary),
		"program /usr/local/bin/kubelet is missing!":                  remove("/usr/local/bin/kubelet"),
		"program /usr/local/bin/kubectl is missing":                   remove("/usr/local/bin/kubectl"),
		"file /var/lib/kubelet/config.yaml was changed!":              write(config, "maxPods: 11x"),
		"file /var/lib/kubelet/config.yaml has another mode or owner": chmod(config),
		"file " + unit + " was changed!":                              write(unit, resourcetest.UnitText+"#"),
		"file /etc/motd is missing":                                   remove("/etc/motd"),
		"link /etc/cni/net.d/00.conflist is missing!":                 remove("/etc/cni/net.d/00.conflist"),
		"unit kubelet.service is not running!":                        setUnit("kubelet.service", "inactive"),
		"unit kubewright-exporter.service has failed":                 setUnit(exporter, "failed"),
		"unit boot.service has failed":                                setUnit("boot.service", "failed"),
		"unit kubelet.service does not start at boot!": func(n *node) {
			n.must(n.env.Systemd.Disable(n.t.Context(), "kubelet.service"))
		},
	} {
		t.Run(want, func(t *testing.T) {
			n := newNode(t)
			n.expect(installed.Everything)
			damage(n)
			before := fmt.Sprint(n.State())
			n.expect(installed.Everything, want)
			if fmt.Sprint(n.State()) != before {
				t.Error("Compare changed the host")
			}
			n.apply()
			n.expect(installed.Everything)
		})
	}
}

func TestStartingUnitsAreNoDifference(t *testing.T) {
	n := newNode(t)
	n.SetUnit("kubelet.service", "activating")
	n.SetUnit("boot.service", "activating")
	n.expect(installed.Everything)
}

func TestSandboxedScopeDoesNotQuerySystemd(t *testing.T) {
	n := newNode(t)
	n.env.Systemd = nil
	n.write("/etc/motd", "edited")
	n.expect(installed.FilesAndKernel, "file /etc/motd was changed")
}

func TestBinaryOfAnotherReleaseIsNoDifference(t *testing.T) {
	n := newNode(t)
	const path = "/usr/local/bin/kubewright-backup"
	n.recorded = []resource.Resource{files.OwnProgram{Path: path}}
	n.expect(installed.Everything, "Kubewright binary "+path+" is missing")
	n.write(path, "an earlier release")
	n.must(n.env.Files.SetAttributes(path, resource.Attributes{Mode: 0o755}))
	n.expect(installed.Everything)
}

func TestCertificateDiffersOnlyIfItIsUnusable(t *testing.T) {
	n := newNode(t)
	const path = credential.PKIDir + "/apiserver"
	request := pki.Request{CA: pki.Kubernetes, CommonName: "a", Client: true, Algorithm: pki.ECDSAP256,
		Validity: 10 * time.Hour}
	n.recorded = []resource.Resource{credential.Certificate{Path: path, Request: request}}
	certificate, key := resourcetest.Pair(resourcetest.Ours(), request, 9*time.Hour) // due for renewal
	n.write(credential.PKIDir+"/ca.crt", string(resourcetest.Ours().Certificate))
	n.write(path+".crt", certificate)
	n.write(path+".key", key)
	n.must(n.env.Files.SetAttributes(path+".crt", resource.Attributes{Mode: 0o644}))
	n.expect(installed.Everything)

	n.must(n.env.Files.Remove(path + ".key"))
	n.expect(installed.Everything, "certificate "+path+" was changed!")
}

func TestCredentialsOfAdministratorsAndBackupsAreNotEssential(t *testing.T) {
	n := newNode(t)
	n.recorded = []resource.Resource{credential.CA{Name: "ca"}, credential.SharedFile{Path: credential.BackupKey},
		credential.Kubeconfig{Path: "/etc/kubernetes/scheduler.conf"},
		credential.Kubeconfig{Path: "/etc/kubernetes/admin.conf"}}
	n.expect(installed.Everything, "CA ca is missing!", "file /etc/kubernetes/backup.key is missing",
		"kubeconfig /etc/kubernetes/scheduler.conf is missing!", "kubeconfig /etc/kubernetes/admin.conf is missing")
}

func TestOnlyPinnedImagesAreEssential(t *testing.T) {
	images := []containerd.Image{{Name: "r/pause:1", Manifest: "sha256:1"}, {Name: "r/dns:1", Manifest: "sha256:2"}}
	n := newNode(t)
	n.recorded = []resource.Resource{containerd.Images{Images: images}}
	n.expect(installed.Everything, "image r/pause:1 is missing!", "image r/dns:1 is missing!")
	n.recorded = []resource.Resource{crio.Images{Images: images, Root: "/s", Importer: crio.Skopeo}}
	n.expect(installed.Everything, "image r/pause:1 is missing!", "image r/dns:1 is missing")
}
