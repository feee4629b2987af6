package podnetwork_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	rangesPath = "/etc/cni/net.d/10-routed.conflist"
	withRange  = `{apiVersion: v1, kind: Node, metadata: {name: m1}, spec: {podCIDR: 10.0.1.0/24, podCIDRs: [10.0.1.0/24, "fd00:1::/64"]}}`
)

func rangesFile(api kubeapi.API) podnetwork.PodRangeFile {
	return podnetwork.PodRangeFile{Path: rangesPath, Node: "m1", API: api, Text: "{\"ranges\": ${ranges}}\n"}
}

func TestPodRangeFile(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	f := rangesFile(api)
	says := func(want string) resource.Observed {
		t.Helper()
		o, err := f.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(f.Diff(o)); err != nil || got != want {
			t.Fatalf("error %v, got\n%s\nwant\n%s", err, got, want)
		}
		return o
	}

	before := says("present: absent → present (with the Pod CIDRs that are assigned to the node when it registers)")
	kubeapitest.WriteKubeletConf(t, env, a.Kubeconfig)
	says("present: absent → present (with the Pod CIDRs that are assigned to the node when it registers)")
	// The node registers and gets its Pod CIDRs while Apply waits.
	var said []string
	env.Progress = func(m string) {
		said = append(said, m)
		a.Put(withRange)
	}

	resourcetest.Settled(t, f, env)
	const want = `{"ranges": [[{"subnet":"10.0.1.0/24"}],[{"subnet":"fd00:1::/64"}]]}` + "\n"
	if got := resourcetest.Content(t, env, rangesPath); got != want || len(said) != 1 ||
		said[0] != "node m1 has no Pod CIDR yet" {
		t.Errorf("the file contains %q; progress = %q", got, said)
	}

	// A node that was registered again has a different Pod CIDR.
	a.Put(`{apiVersion: v1, kind: Node, metadata: {name: m1}, spec: {podCIDR: 10.0.2.0/24}}`)
	o, err := f.Observe(t.Context(), env)
	if got := resourcetest.FormatChanges(f.Diff(o)); err != nil ||
		!strings.Contains(got, `+{"ranges": [[{"subnet":"10.0.2.0/24"}]]}`) {
		t.Errorf("Observe() error = %v, changes:\n%s\nwant the new range 10.0.2.0/24 to be added", err, got)
	}
	resourcetest.Settled(t, f, env)

	// A changed template also changes the file.
	f.Text = "{\"mtu\": 9000, \"ranges\": ${ranges}}\n"
	o, err = f.Observe(t.Context(), env)
	if err != nil || len(f.Diff(o)) != 1 {
		t.Errorf("with a new template, Diff() = %v, error %v; want one change", f.Diff(o), err)
	}

	resourcetest.Settled(t, f, env)
	if err := f.Undo(t.Context(), env, before); err != nil {
		t.Fatal(err)
	}
	if _, err := env.Files.Stat(rangesPath); err == nil {
		t.Error("the file still exists after Undo")
	}
}

// While the API is unreachable, a file that matches the template is up to date. The state of any other file is unknown.
func TestPodRangeFileWithoutAPI(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	kubeapitest.WriteKubeletConf(t, env, a.Kubeconfig)
	a.Put(withRange)
	f := rangesFile(api)
	resourcetest.Settled(t, f, env)
	a.Close()
	o, err := f.Observe(t.Context(), env)
	if err != nil || len(f.Diff(o)) > 0 {
		t.Errorf("with the API server stopped, Diff() = %v, error %v; want no changes", f.Diff(o), err)
	}

	f.Text = "{\"mtu\": 9000, \"ranges\": ${ranges}}\n"
	if o, err := f.Observe(t.Context(), env); err == nil {
		t.Errorf("with a changed template: changes %v, want an error", f.Diff(o))
	}
	if err := env.Files.Remove(rangesPath); err != nil {
		t.Fatal(err)
	}
	if o, err := f.Observe(t.Context(), env); err == nil {
		t.Errorf("with a missing file: changes %v, want an error", f.Diff(o))
	}
}

// A kubelet's kubeconfig refers to the file with its certificate and key.
func TestPodRangeFileByTheCertificateOfAKubelet(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(withRange)
	certificate, key := resourcetest.Pair(resourcetest.Ours(), pki.Request{CommonName: "system:node:m1",
		Algorithm: pki.ECDSAP256, Validity: resourcetest.Year, Client: true}, 0)
	conf := strings.ReplaceAll(string(a.Kubeconfig), "token:", "client-certificate: "+resourcetest.CurrentPair+
		"\n    client-key: "+resourcetest.CurrentPair+"\n    token:")
	if conf == string(a.Kubeconfig) {
		t.Fatalf("no token field found in the kubeconfig:\n%s", conf)
	}

	kubeapitest.WriteKubeletConf(t, env, []byte(conf))
	f := rangesFile(api)
	if o, err := f.Observe(t.Context(), env); err != nil || o.Value("ranges") != "" {
		t.Errorf("without the pair: %v, %v", o, err)
	}
	if err := env.Files.Write(resourcetest.CurrentPair, resource.Attributes{Mode: 0o600},
		strings.NewReader(certificate+key)); err != nil {
		t.Fatal(err)
	}

	if o, err := f.Observe(t.Context(), env); err != nil || o.Value("ranges") == "" {
		t.Errorf("with the pair: %v, %v", o, err)
	}
}

func TestPodRangeThatNeverComes(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Close()
	synctest.Test(t, func(t *testing.T) {
		err := rangesFile(api).Apply(t.Context(), env, resource.Observed{})
		if err == nil || !strings.Contains(err.Error(),
			"timed out after 2m0s waiting for the Pod CIDR of node m1: cannot read the kubelet's kubeconfig") {
			t.Error(err)
		}
	})
}

// reregistered is a node that was registered again. withoutRange is the same node before it got its Pod CIDR.
const (
	reregistered = `{apiVersion: v1, kind: Node, metadata: {name: m1}, spec: {podCIDR: 10.244.5.0/24}}`
	withoutRange = `{apiVersion: v1, kind: Node, metadata: {name: m1}}`
)

// Each plan observes thousands of nodes, which must not put load on etcd.
func TestOwnNodeIsReadFromMemory(t *testing.T) {
	a, _, env, api := kubeapitest.StartJoined(t, nil)
	a.Put(reregistered)
	if err := env.Files.Write("/run/flannel/subnet.env", resource.Attributes{Mode: 0o644},
		strings.NewReader("FLANNEL_SUBNET=10.244.5.1/24\n")); err != nil {
		t.Fatal(err)
	}

	for _, r := range []resource.Resource{
		kubenode.Registered{Node: "m1", API: api},
		podnetwork.FlannelSubnet{Node: "m1", API: api},
		podnetwork.PodAddresses{Node: "m1", API: api, Network: "cbr0", Bridge: "cni0"},
		rangesFile(api),
	} {
		_, err := r.Observe(t.Context(), env)
		want := []string{"GET /api/v1/nodes/m1?resourceVersion=0&timeout=15s"}
		if got := a.Requests(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, requests %q; want %q", r.ID(), err, got, want)
		}
	}
}

func TestPodRangeFileAcceptsAnAddedPlugin(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	f := rangesFile(api)
	f.Text = `{"plugins": [{"type": "bridge", "ipam": {"ranges": ${ranges}}}]}`
	const extended = `{"plugins": [{"ipam": {"ranges": [[{"subnet": "10.0.1.0/24"}]]}, "type": "bridge"},
		{"type": "mesh"}]}`

	for content, want := range map[string]int{extended: 0, strings.Replace(extended, "bridge", "ptp", 1): 1} {
		resourcetest.WriteFile(t, env, rangesPath, content)
		if o, err := f.Recheck(t.Context(), env); err != nil || len(f.Diff(o)) != want {
			t.Errorf("for %s, Diff() = %v, error %v; want %d changes", content, f.Diff(o), err, want)
		}
	}
}
