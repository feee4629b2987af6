package kinds_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// Records on hosts and saved plans refer to the kinds of the first release.
func TestKindsOfTheFirstRelease(t *testing.T) {
	for _, kind := range []string{
		"file", "directory", "link", "block", "fstab", "swap", "hostname", "sysctl", "sysctl-file", "module", "selinux",
		"firewall", "identity", "unit", "program", "images", "pods", "pod-restart", "static-pod-started",
		"static-pods-gone", "unit-stopped", "set-aside", "pod-network", "packages", "authority", "certificate",
		"kubeconfig", "kubelet-identity", "kubelet-bootstrap", "kubelet-joined", "pod-range-file", "shared-file",
		"object", "objects", "bootstrap-token", "node", "etcd-member", "etcd-vote", "etcd-member-absent",
		"node-absent", "cordon", "drain",
	} {
		r, err := kinds.Decode(resource.Encoded{Kind: kind, Spec: []byte("{}")})
		if err != nil || r.ID().Kind != kind {
			t.Errorf("Decode(%q) = %v, %v; want a resource of that kind", kind, r, err)
		}
	}

	for _, kind := range []string{
		"unit-active", "answers", "runtime-answers", "node-ready", "rollout", "http-answers", "static-pod",
		"external-etcd-answers",
	} {
		p, err := kinds.DecodeProbe(resource.Encoded{Kind: kind, Spec: []byte("{}")})
		if err != nil || p.ID().Kind != kind {
			t.Errorf("DecodeProbe(%q) = %v, %v; want a probe of that kind", kind, p, err)
		}
	}

	if r, err := kinds.Decode(resource.Encoded{Kind: "none", Spec: []byte("{}")}); err == nil {
		t.Errorf("none: %v", r)
	}
}

// Reports survive encoding and decoding.
func TestReportsTravel(t *testing.T) {
	api := kubeapi.API{Servers: []string{"10.0.0.11:6443"}}
	for _, r := range []resource.Report{
		credential.CertificatesReport{}, files.ClusterFileReport{}, etcdmember.Report{URL: "https://127.0.0.1:2379"},
		files.ExposedKeysReport{Paths: []string{"/etc/tls.key"}},
		kubenode.LiveNodesReport{API: api, SSHPorts: map[string]int{"m1": 22}},
		container.ErrorsReport{Name: "kubelet.service"},
		staticpod.Report{}, kubenode.NodesReport{API: api}, kubeapi.RequestsReport{API: api},
		container.LogsReport{Units: []string{"kubelet.service"}, Lines: 7},
		kernel.LogReport{Hours: 6}, container.LogReport{Name: "etcd", Lines: 7, Previous: true,
			After: "c 1"}, kernel.SyncReport{Dir: "/var/lib/etcd", Limit: time.Second},
		kernel.RoomReport{Dirs: []string{"/"}}, kernel.ListenersReport{},
		kernel.NameServersReport{Servers: []string{"192.0.2.1"}},
		kernel.PathsReport{To: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
		firewall.DropRulesReport{Ranges: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, Ports: []int{8472}},
		kernel.ConflictsReport{Own: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
		kubeapi.PodTargetsReport{API: api}, podnetwork.PodReachReport{Restricted: []string{"shop"},
			Targets: []measure.Target{{At: netip.MustParseAddrPort("10.96.0.10:53"),
				Name: "a.", IPv6: true}}},
	} {
		e, err := resource.Encode(r)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.DecodeReport(e); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%#v was decoded as %#v, %v", r, got, err)
		}
	}

	if _, err := kinds.DecodeReport(resource.Encoded{Kind: "file"}); err == nil {
		t.Error("a file resource was decoded as a report")
	}
}

// Kubernetes API resources and probes survive encoding and decoding.
func TestAPITravels(t *testing.T) {
	api := kubeapi.API{Kubeconfig: "/x", Servers: []string{"10.0.0.1:6443"}, New: true}
	configMap, err := kubeapi.NewObject(api, map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": "b"}})
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range []resource.Resource{
		configMap, kubeapi.BootstrapToken{API: api},
		objectset.Pruned{Pruner: objectset.Pruner{API: api, Planned: map[string]bool{}}},
		kubenode.Node{API: api, Name: "m1", Labels: map[string]string{"a": "b"},
			Taints: []kubenode.Taint{{Key: "a", Effect: "NoSchedule"}}},
		drain.Drain{API: api, Node: "m1", Timeout: time.Minute},
		drain.Cordon{API: api, Node: "m1", Cordoned: true},
		drain.NodeAbsent{API: api, Name: "m1"},
	} {
		e, err := resource.Encode(r)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.Decode(e); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%#v was decoded as %#v, %v", r, got, err)
		}
	}

	for _, p := range []resource.Probe{
		kubenode.Ready{API: api, Name: "m1"}, workload.Rollout{API: api, Kind: "Deployment", Namespace: "a",
			Name: "b"},
		systemd.HTTPAnswers{Name: "etcd", URL: "https://x", CA: "/ca"}, staticpod.Runs{Name: "etcd",
			Digest: "d"}, container.RuntimeAnswers{Name: "r", Socket: "unix:///s"},
	} {
		e, err := resource.Encode(p)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.DecodeProbe(e); err != nil || !reflect.DeepEqual(got, p) {
			t.Errorf("%#v was decoded as %#v, %v", p, got, err)
		}
	}
}

func TestProbesTravel(t *testing.T) {
	for _, p := range []resource.Probe{systemd.UnitActive{Name: "a.service"},
		systemd.Answers{Name: "x", Command: []string{"a", "b"}}} {
		e, err := resource.Encode(p)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.DecodeProbe(e); err != nil || fmt.Sprintf("%#v", got) != fmt.Sprintf("%#v", p) {
			t.Errorf("%#v was decoded as %#v, %v", p, got, err)
		}
	}
}

// etcd resources survive encoding and decoding.
func TestEtcdTravels(t *testing.T) {
	servers := []string{"https://127.0.0.1:2379"}
	member := etcdmember.Member{Servers: servers, Name: "cp4", PeerURL: "https://10.0.0.14:2380", Replaces: "a1"}
	for _, r := range []resource.Resource{
		member, etcdmember.Vote{Member: member}, etcdmember.Absent{Servers: servers, MemberID: "a1", Name: "cp3"},
	} {
		e, err := resource.Encode(r)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.Decode(e); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%#v was decoded as %#v, %v", r, got, err)
		}
		if kinds.TraitsOf(r.ID()).Scope != resource.ScopeCluster {
			t.Errorf("%s is not marked as belonging to the cluster", r.ID())
		}
	}
}

// Resources that take content from bundles are encoded without that content.
func TestWhatBundlesBringTravels(t *testing.T) {
	for _, r := range []resource.Resource{
		files.Program{Name: "many", Path: "/usr/local/bin/many", Blob: "sha256:1", Size: 7, Commands: []string{"one"}},
		ospackage.Packages{Names: []string{"tar"}, Repository: "sha256:1", Dir: "/var/lib/kubewright/packages"},
		crio.Images{Images: []containerd.Image{{Name: "r/a:1", Manifest: "sha256:1"}}, Root: "/r", Importer: "/i"},
		containerd.Images{Images: []containerd.Image{{Name: "r/a:1", Manifest: "sha256:1"}}, Socket: "/s", Root: "/r"},
	} {
		e, err := resource.Encode(r)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kinds.Decode(e); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%#v was decoded as %#v: %v", r, got, err)
		}
	}
}

// Hosts do not record resources that belong to the cluster, or that only stop or start something.
func TestRemembered(t *testing.T) {
	for _, c := range []struct {
		of   resource.Resource
		want bool
	}{
		{kernel.Sysctl{}, true}, {files.File{}, true}, {systemd.UnitStopped{}, false}, {files.SetAside{}, false},
		{staticpod.Stopped{}, false},
		{credential.KubeletCertificate{}, false}, // removing its record after an adoption would restart the kubelet
		{staticpod.Started{}, false}, {drain.Cordon{}, false}, {kubeapi.Object{}, false},
	} {
		if resource.Remembered(c.of) != c.want {
			t.Errorf("%T is remembered: %t", c.of, !c.want)
		}
	}
}

// Hosts store these probes for certificate renewal, and a different encoding would also rewrite that file.
func TestStoredProbesKeepTheirEncoding(t *testing.T) {
	for kind, spec := range map[string]string{
		"http-answers": `{"name":"kube-apiserver","url":"https://10.0.0.11:6443/readyz","ca":"/ca.crt"}`,
		"static-pod":   `{"name":"etcd","digest":"d","manifest":"/etcd.yaml"}`,
		"unit-active":  `{"name":"kubelet.service"}`,
	} {
		p, err := kinds.DecodeProbe(resource.Encoded{Kind: kind, Spec: []byte(spec)})
		if err != nil {
			t.Fatalf("decoding %s: %v", kind, err)
		}
		if e, err := resource.Encode(p); err != nil || string(e.Spec) != spec {
			t.Errorf("%s is encoded as %s, %v; want %s", kind, e.Spec, err, spec)
		}
	}
}
