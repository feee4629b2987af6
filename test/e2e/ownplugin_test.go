package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestOwnPlugin leaves the network plugin and the cloud controller manager to the user. The test acts as the controller
// manager and installs Calico from the upstream manifest. It takes the images from a bundle built with Calico.
func TestOwnPlugin(t *testing.T) {
	const noPlugin, noCloud = "no node has a network plugin", "no cloud controller manager"
	s := newSmall(t, "ownplugin")
	file := s.fileOf(t, "m1", "m2") + "network: {plugin: none}\ncloudProvider: external\n"
	s.write(t, filepath.Join(s.dir, "cluster.yaml"), file+"kubeProxy: false\n")
	for _, end := range []string{"Next: ", "nothing to do"} {
		said := s.must(t, "apply", "--yes")
		testlog.Print(t, said[max(0, len(said)-1000):])
		mentions(t, said, end, noPlugin, noCloud, `Install it now, then run "kubewright status"`,
			"Pod CIDR 10.244.0.0/16", "node MTU 1", "port 6443")
		if strings.Contains(said, " is failing; ") {
			t.Errorf("apply warns about a failing service in a new cluster:\n%s", said)
		}
	}
	mentions(t, s.must(t, "apply", "--yes", "--output", "json"), noPlugin, noCloud)
	s.problemsAre(t, noPlugin, noCloud)
	s.succeedsSoon(t, "m1", kubectl+"get --raw /api/v1/nodes/m2/proxy/healthz")

	gives := func(kind, address string) {
		s.kube(t, fmt.Sprintf(`patch node m2 --subresource=status --type=json `+
			`-p '[{"op": "add", "path": "/status/addresses/-", "value": {"type": %q, "address": %q}}]'`, kind, address))
	}
	s.kube(t, "taint nodes --all node.cloudprovider.kubernetes.io/uninitialized-")
	gives("ExternalDNS", "m2.cloud.test")
	gives("ExternalIP", "192.0.2.7")
	s.statusSays(t, `add kubeletSANs: ["m2.cloud.test", "192.0.2.7"]`)
	// Enable kube-proxy from here on, because Calico's manifest needs it.
	s.write(t, filepath.Join(s.dir, "cluster.yaml"),
		strings.Replace(file, "{name: m2,", `{name: m2, kubeletSANs: ["m2.cloud.test", "192.0.2.7"],`, 1))
	s.must(t, "apply", "--yes")
	s.succeedsSoon(t, "m2", "sed '/END CERT/q' /var/lib/kubelet/pki/kubelet-server-current.pem | grep -v ^- | "+
		"base64 -d | grep -aq m2.cloud.test")
	s.succeedsSoon(t, "m1", kubectl+"-n kube-system logs deployment/kubewright-approver | grep approved.*node:m2")
	s.problemsAre(t, noPlugin)

	// Some installers overwrite a CNI plugin. The loopback plugin must still work afterwards.
	s.on(t, "m2", "cp -f /bin/false /opt/cni/bin/macvlan && /opt/cni/bin/loopback")
	s.nothing(t, "after an installer replaced a plugin")

	s.installCalico(t)
	s.statusSays(t, "e2e is healthy")
	mentions(t, s.kube(t, "get ippools -o jsonpath={.items[*].spec.cidr}"), "10.244.0.0/16") // from kubeadm-config
	if reach := s.podNetwork(t).PodNetwork; reach.DNS.Reached == 0 {
		t.Errorf("no Pod resolves names: %+v", reach)
	}
	if said := s.must(t, "plan", "--detailed-exitcode"); strings.Contains(said, "Install it") {
		t.Errorf("the plan still asks for a plugin after Calico was installed:\n%s", said)
	}

	// From now on rollouts are checked, even if all their Pods are pending.
	s.kube(t, "taint nodes --all test:NoSchedule")
	s.kube(t, "-n kube-system delete pods -l k8s-app=metrics-server")
	mentions(t, s.must(t, "plan"), "metrics-server", "unhealthy")

	gives("InternalDNS", "kubernetes.default")
	s.statusSays(t, `"kubernetes.default", which belongs to the API`)
}

// problemsAre checks that the errors in status are exactly those with the given prefixes, in order.
func (s small) problemsAre(t *testing.T, want ...string) {
	t.Helper()
	got := slices.DeleteFunc(s.podNetwork(t).Findings, func(f plan.Finding) bool {
		return f.Severity != plan.Error
	})
	if !slices.EqualFunc(got, want, func(f plan.Finding, w string) bool { return strings.HasPrefix(f.Message, w) }) {
		t.Errorf("status errors = %v, want %q", got, want)
	}
}

// statusSays reports a test error unless the output of status contains want within two minutes. The test continues.
func (s small) statusSays(t *testing.T, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := machines.Wait(ctx, "status to report "+want, func(context.Context) error {
		if said, _ := s.command("status").CombinedOutput(); !strings.Contains(string(said), want) {
			return errors.New(string(said))
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// calicoManifest returns an upstream Calico manifest.
func calicoManifest(t *testing.T, name string) string {
	t.Helper()
	var module struct{ Dir string }
	if err := json.Unmarshal([]byte(must(t, "go", "-C", "../../distro/calico", "mod", "download", "-json",
		"github.com/projectcalico/calico")), &module); err != nil {
		t.Fatal(err)
	}
	manifest, err := os.ReadFile(filepath.Join(module.Dir, "manifests", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(manifest)
}

// installCalico imports the images that the upstream manifest names, and applies the manifest unchanged.
func (s small) installCalico(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	manifest := calicoManifest(t, "calico-vxlan.yaml")
	s.write(t, filepath.Join(dir, "calico.yaml"), manifest)
	images := regexp.MustCompile(`docker\.io/calico/\S+`).FindAllString(manifest, -1)
	slices.Sort(images)
	for _, image := range slices.Compact(images) {
		must(t, "skopeo", "copy", "--quiet", "oci:"+store(t)+":"+image, "oci:"+filepath.Join(dir, "images")+":"+image)
	}

	for _, m := range s.names(t) {
		s.copyTo(t, m, dir, "/root/calico")
		s.on(t, m, "tar -C /root/calico/images -c . | ctr --namespace k8s.io images import -")
	}

	s.kube(t, "apply -f /root/calico/calico.yaml")
	start := time.Now()
	const system = kubectl + "-n kube-system "
	if r := s.try(t, "m1", system+"rollout status daemonset/calico-node --timeout=3m && "+
		system+"rollout status deployment/calico-kube-controllers --timeout=2m"); r.ExitCode != 0 {
		t.Fatalf("Calico did not become ready: %s%s", r.Stderr, s.try(t, "m1", system+"get pods -o wide; "+
			system+"events --types=Warning; "+system+"logs -l 'k8s-app in (calico-node,calico-kube-controllers)' "+
			"--all-containers --prefix --ignore-errors --tail=25").Stdout)
	}
	testlog.Printf(t, "%5.1fs  until Calico is ready", time.Since(start).Seconds())
}
