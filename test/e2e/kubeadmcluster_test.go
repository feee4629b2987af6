package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var kubeadmSet = flag.String("kubeadm-set", "",
	"in a test of adoption, use the cluster in this set of machines, create it if it is missing, and never remove it")

// kubeadmShape describes a cluster that kubeadm creates. The last node is a worker, unless it is the only one.
type kubeadmShape struct {
	version         string
	planes, workers []string
	// site is the machine with the name server, the registry mirror and the load balancer. It is not a node. Its
	// kubectl uses a copy of kubeadm's admin.conf.
	site string
	// customized is true for a cluster with a control plane endpoint, encryption and manual edits.
	customized bool
	// runtime is the container runtime, and spares lists machines that have it but are not nodes yet.
	runtime string
	spares  []string
	// externalEtcd puts two etcds on the site, and keepalived a virtual address. Both imply a control plane endpoint.
	externalEtcd, keepalived bool
	// calico replaces flannel.
	calico bool
}

func fiveNodes(version string) kubeadmShape {
	return kubeadmShape{version: version, planes: []string{"m1", "m2", "m3"}, workers: []string{"m4", "m5"}, site: "m6",
		customized: true, runtime: v1alpha1.Containerd}
}

func oneNode(version string) kubeadmShape {
	return kubeadmShape{version: version, planes: []string{"m1"}, site: "m2", runtime: v1alpha1.Containerd}
}

// socket returns the runtime's endpoint in kubeadm's spelling.
func (s kubeadmShape) socket() string { return "unix:///var" + facts.RuntimeNamed(s.runtime).Socket }

func (s kubeadmShape) nodes() []string { return slices.Concat(s.planes, s.workers) }

// kubeadmCluster is a cluster that Kubewright did not install. containerd, Docker and the CNI plugins come from Debian
// 13. The rest is repackaged from a bundle, except that an unsupported Kubernetes comes from conda-forge.
type kubeadmCluster struct {
	operator
	kubeadmShape
}

// TestKubeadmFixture shows that the checks of an adopted cluster pass before the adoption.
func TestKubeadmFixture(t *testing.T) {
	k := newKubeadmCluster(t, "kubeadm", fiveNodes(adoptedVersion))
	k.runParts(t, k.unchangedBehaviour()...)
}

// newKubeadmCluster creates the cluster, or opens the one that -kubeadm-set names.
func newKubeadmCluster(t *testing.T, test string, shape kubeadmShape) kubeadmCluster {
	t.Helper()
	f := fixture{ran: &commandLog{}}
	if *kubeadmSet == "" {
		f = newFixture(t, test)
	} else {
		var err error
		f.Set, err = machines.Open(machines.Config{Name: *kubeadmSet, Program: kubewright})
		noError(t, err)
		t.Cleanup(f.Close)
	}
	existing, err := f.List()
	noError(t, err)
	f.machines(t, "up", "--count", fmt.Sprint(len(shape.nodes())+len(shape.spares)+1), "--debian", "13")

	// The workstation's files last as long as the machines.
	home, err := filepath.Abs(filepath.Join("../../bin/workstations", f.Name()))
	noError(t, err)
	if len(existing) == 0 {
		noError(t, os.RemoveAll(home))
	}
	k := kubeadmCluster{operator{fixture: f, program: kubewright,
		workstation: newWorkstation(t, home, home, f.IdentityFile())}, shape}
	t.Cleanup(func() {
		if *kubeadmSet == "" && (!*keep || !t.Failed()) {
			noError(t, os.RemoveAll(home))
			return
		}
		testlog.Printf(t, "to use this cluster again, pass -kubeadm-set %s. To continue by hand:\n"+
			"ssh-add %s && cd %s && "+
			"export XDG_DATA_HOME=${XDG_DATA_HOME:-$HOME/.local/share} HOME=$PWD XDG_STATE_HOME=$PWD/state",
			f.Name(), f.IdentityFile(), home)
	})
	const created = "/root/cluster-created"
	if k.try(t, k.site, "test -e "+created).ExitCode == 0 {
		return k
	}
	if len(existing) > 0 {
		t.Fatalf("the set has no complete cluster of this shape; run kubewright machines down --all --set %s", f.Name())
	}
	k.trustKeys(t)
	k.create(t)
	k.on(t, k.site, "touch "+created)
	return k
}

func (k kubeadmCluster) create(t *testing.T) {
	defer func() {
		if t.Failed() {
			testlog.Print(t, k.try(t, "m1", "crictl ps -a; journalctl -u kubelet -n 30\n"+describeApplications).Stdout)
		}
	}()
	k.installSoftware(t)
	k.runKubeadm(t)
	if k.customized {
		k.editByHand(t)
	}
	k.deployWorkloads(t)
}

// runScript runs a file of testdata/kubeadm on a machine, after the given shell assignments.
func (k kubeadmCluster) runScript(t *testing.T, machine, file, variables string) {
	t.Helper()
	k.on(t, machine, "set -e; "+variables+"\n"+must(t, "cat", "testdata/kubeadm/"+file))
}

func (k kubeadmCluster) applyManifest(t *testing.T, manifest string) {
	t.Helper()
	dir := t.TempDir() // Calico's manifest is too long for a command line
	k.write(t, filepath.Join(dir, "objects.yaml"), manifest)
	k.copyTo(t, "m1", dir, "/root/manifest")
	k.kube(t, "apply -f /root/manifest/objects.yaml")
}

func (k kubeadmCluster) installSoftware(t *testing.T) {
	root, err := filepath.Abs("../..")
	noError(t, err)
	version := k.version
	unpacked := t.TempDir()
	built := t.TempDir()
	programs := filepath.Join(unpacked, "usr/local/bin")
	if version == unsupportedVersion {
		version = olderMinor
		programs = filepath.Join(root, "bin", "kubernetes-"+k.version, "bin")
		if _, err := os.Stat(programs); err != nil {
			t.Fatalf("%v; run the setup kubeadm in test/long.yaml", err)
		}
	}
	source := showJSON(t, version)
	must(t, kubewright, "bundle", "unpack", version, "programs", unpacked)
	must(t, "env", "-C", built, filepath.Join(root, "test/e2e/testdata/kubeadm/build.sh"), programs, unpacked,
		buildProgram(t, "../testserver"))
	for _, m := range append(k.nodes(), k.site) {
		k.copyTo(t, m, filepath.Join(built, "packages"), "/root/kubernetes")
	}

	site := "site=" + k.address(t, k.site)
	planes := ""
	for _, m := range k.planes {
		planes += k.address(t, m) + " "
	}
	k.installOnDebian13(t, "dnsmasq-base docker-registry haproxy", k.site)
	k.runScript(t, k.site, "site.sh", site+" planes='"+planes+"'")
	k.eventuallyOn(t, k.site, "the registry to listen", "ss -ltn", ":5000 ")
	if k.keepalived {
		k.on(t, k.site, "rm -r /root/packages")
		k.installOnDebian13(t, "keepalived", k.site)
		k.runScript(t, k.site, "keepalived.sh", site+" endpoint="+k.endpoint(t))
		k.eventuallyOn(t, k.site, "the virtual address", "ip address", k.endpoint(t)+"/")
	}
	images := strings.Fields(must(t, filepath.Join(programs, "kubeadm"), "config", "images", "list",
		"--kubernetes-version", k.version))
	network := regexp.MustCompile(`(docker\.io/calico|ghcr\.io/flannel-io)/[\w:.-]+`).
		FindAllString(k.networkManifest(t), -1)
	own := lists.AppendNew([]string{toolsImage}, network...)
	for _, image := range images {
		k.publish(t, source, built, image)
	}
	// The network manifests are those of the newest bundle, and probe paths that an older flannel does not serve.
	newest := showJSON(t, adoptedVersion)
	for _, image := range own {
		k.publish(t, newest, built, image)
	}

	pause := images[slices.IndexFunc(images, func(image string) bool { return strings.Contains(image, "/pause:") })]
	all := append(k.nodes(), k.spares...)
	k.installRuntime(t, filepath.Join(unpacked, "usr/local/bin"), all)
	for _, m := range all {
		needed := own
		if !slices.Contains(k.spares, m) {
			needed = slices.Concat(images, own)
		}
		variables := fmt.Sprintf("%s pause=%s socket=%s images='%s'", site, pause, k.socket(),
			strings.Join(needed, " "))
		k.runScript(t, m, "node.sh", variables)
		k.runScript(t, m, k.runtime+".sh", variables)
	}
}

// installRuntime installs Debian's packages, and copies the programs that Debian lacks to /root/runtime.
func (k kubeadmCluster) installRuntime(t *testing.T, programs string, machines []string) {
	packages := "containernetworking-plugins"
	dir := t.TempDir()
	switch k.runtime {
	case v1alpha1.CRIO:
		packages += " conmon iptables skopeo"
		must(t, "cp", programs+"/crio", programs+"/pinns", programs+"/runc",
			"../../internal/component/runtime/crio-runc.sh", dir)
	case v1alpha1.Docker:
		k.installsDocker(t, machines...)
		must(t, "cp", programs+"/cri-dockerd", dir)
	default:
		packages += " containerd"
	}

	for _, m := range machines {
		k.on(t, m, "rm -rf /root/packages")
		k.copyTo(t, m, dir, "/root/runtime")
	}
	k.installOnDebian13(t, packages, machines...)
}

func (k kubeadmCluster) networkManifest(t *testing.T) string {
	if k.calico {
		return calicoManifest(t, "calico-vxlan.yaml")
	}
	return must(t, "cat", "testdata/kubeadm/flannel.yaml")
}

// endpoint returns the address of the load balancer.
func (k kubeadmCluster) endpoint(t *testing.T) string {
	if k.keepalived {
		return strings.TrimSuffix(k.address(t, "m1"), "11") + "100"
	}
	return k.address(t, k.site)
}

// toolsImage has a shell, cat, cp and the test server.
const toolsImage = "docker.io/example/tools:1"

// publish pushes an image to the mirror. Its content is the layer of the same name from build.sh, or else the bundle's
// image of that name. In both cases, its ID differs from those in the bundle.
func (k kubeadmCluster) publish(t *testing.T, b bundle.Bundle, layers, reference string) {
	t.Helper()
	short, _, _ := strings.Cut(path.Base(reference), ":")
	base, hasLayer := map[string]string{"kube-apiserver": "pause", "kube-controller-manager": "pause",
		"kube-scheduler": "pause", "tools": "pause", "kube-proxy": "flannel"}[short] // flannel's image has iptables
	part, found := b.ImageNamed(reference)
	hasLayer = hasLayer && !found
	if !found {
		part, found = b.Image(cmp.Or(base, short))
	}
	if !found {
		t.Fatalf("the bundle has no image for %s", reference)
	}

	digest, err := v1.NewHash(part.Digest)
	noError(t, err)
	image, err := partsOf(t, b).Image(digest)
	noError(t, err)
	file, err := image.ConfigFile()
	noError(t, err)

	config := file.Config
	if hasLayer {
		layer, err := tarball.LayerFromFile(filepath.Join(layers, short+".tar"), tarball.WithCompressedCaching,
			tarball.WithMediaType(types.OCILayer))
		noError(t, err)
		image, err = mutate.AppendLayers(image, layer)
		noError(t, err)
		config = v1.Config{Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}}
	}

	config.Labels = map[string]string{"replaces": reference}
	image, err = mutate.Config(image, config)
	noError(t, err)
	_, repositoryAndTag, _ := strings.Cut(reference, "/")
	tag, err := name.NewTag(k.address(t, k.site)+":5000/"+repositoryAndTag, name.Insecure)
	noError(t, err)
	noError(t, remote.Write(tag, image, remote.WithContext(t.Context()), remote.WithTransport(&http.Transport{})))
}

// partsOf returns a bundle's own index. The store's index lacks an image whose name a newer bundle also uses.
func partsOf(t *testing.T, b bundle.Bundle) v1.ImageIndex {
	t.Helper()
	digest, err := v1.NewHash(b.Digest)
	noError(t, err)
	root, err := layout.ImageIndexFromPath(store(t))
	noError(t, err)
	parts, err := root.ImageIndex(digest)
	noError(t, err)
	return parts
}

// plainKubeadmConfig has kubeadm's defaults, except that kube-proxy leaves the shared kernel's conntrack limits alone,
// and that the kubelet accepts cgroup v1.
const plainKubeadmConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{token: ` + benchToken + `}]
certificateKey: ` + benchKey + `
nodeRegistration: {criSocket: "%s"}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false
featureGates: {%s}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
networking: {podSubnet: 10.244.0.0/16}
kubernetesVersion: %s
`

// customKubeadmConfig continues plainKubeadmConfig.
const customKubeadmConfig = `apiServer:
  extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/enc/enc.yaml}]
  extraVolumes: [{name: enc, hostPath: /etc/kubernetes/enc, mountPath: /etc/kubernetes/enc, readOnly: true}]
`

const (
	robotToken          = "token-of-the-robot"
	oldEncryptionKey    = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	oldEncryptionConfig = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {keys: [{name: key1, secret: "` + oldEncryptionKey + `"}]}
  - identity: {}
`
)

func (k kubeadmCluster) runKubeadm(t *testing.T) {
	const lenient = " --ignore-preflight-errors=all 2>&1" // the machines are containers
	// cri-dockerd's streaming URLs do not work with this feature.
	gates := map[string]string{v1alpha1.Docker: "ExtendWebSocketsToKubelet: false"}[k.runtime]
	config := fmt.Sprintf(plainKubeadmConfig, k.socket(), gates, k.version)
	flags := ""
	endpoint := k.endpoint(t)
	if k.customized || k.externalEtcd || k.keepalived {
		config += "controlPlaneEndpoint: " + endpoint + ":6443\n"
	}

	if k.externalEtcd {
		config += k.startEtcds(t)
	}
	if k.customized {
		config += customKubeadmConfig
		flags = " --upload-certs"
		for _, m := range k.planes {
			k.on(t, m, "umask 077; mkdir /etc/kubernetes/enc; cat >/etc/kubernetes/enc/enc.yaml <<'END'\n"+
				oldEncryptionConfig+"END")
		}
	}

	k.on(t, "m1", "cat >kubeadm.yaml <<'END'\n"+config+"END")
	k.on(t, "m1", "kubeadm init --config kubeadm.yaml"+flags+lenient)
	k.on(t, k.site, "mkdir -p .kube; cat >.kube/config <<'END'\n"+
		k.on(t, "m1", "cat /etc/kubernetes/admin.conf")+"\nEND")
	k.applyManifest(t, k.networkManifest(t))
	join := "kubeadm join " + endpoint + ":6443 --token " + benchToken +
		" --discovery-token-unsafe-skip-ca-verification"
	for _, m := range k.workers {
		k.on(t, m, join+lenient)
	}

	for _, m := range k.planes[1:] {
		k.on(t, m, join+" --control-plane --certificate-key "+benchKey+lenient)
	}
	if len(k.workers) == 0 {
		k.kube(t, "taint node m1 node-role.kubernetes.io/control-plane-")
	}
}

// asRobot returns a command that succeeds if a control plane's API server accepts the token from its extra mount.
func (k kubeadmCluster) asRobot(t *testing.T, plane string) string {
	return "kubectl --kubeconfig=/dev/null --request-timeout=5s --insecure-skip-tls-verify --token=" + robotToken +
		" --server=https://" + k.address(t, plane) + ":6443 get --raw /api"
}

// editByHand makes the changes that kubeadm's ConfigMaps do not record.
func (k kubeadmCluster) editByHand(t *testing.T) {
	k.kube(t, `-n kube-system get configmap coredns -o yaml | sed '/^ *ready$/a\`+
		`        hosts {\n           192.0.2.7 printer.example.test\n           fallthrough\n        }' | `+
		kubectl+"replace -f -")
	k.kube(t, "-n kube-system rollout restart deployment/coredns")
	k.on(t, "m5", "echo 'maxPods: 50' >>/var/lib/kubelet/config.yaml && systemctl restart kubelet")
	for _, m := range k.planes {
		k.runScript(t, m, "edit-apiserver.sh", "token="+robotToken)
	}
	for _, m := range k.planes {
		k.eventuallyOn(t, k.site, "the edited API server of "+m, k.asRobot(t, m), "APIVersions")
	}
	k.eventually(t, "the load balancer to reach the API", kubectl+"get --raw /readyz", "ok")
}

func (k kubeadmCluster) deployWorkloads(t *testing.T) {
	last := k.nodes()[len(k.nodes())-1]
	k.on(t, last, "mkdir -p /srv/ledger")
	k.kube(t, "label node "+last+" disk=ledger")
	k.applyManifest(t, must(t, "cat", "testdata/kubeadm/workloads.yaml"))
	k.awaitWorkloads(t)
	if len(k.workers) > 0 {
		k.deployService(t, "m1")
		k.applyManifest(t, guarded)
		k.awaitWorkloads(t)
	}

	k.kube(t, "exec ledger-0 -- sh -c 'echo balance=42 >/data/ledger'")
	k.on(t, k.site, "kubectl create token deployer --duration=48h >bound.token && "+
		"kubectl get secret deployer -o jsonpath={.data.token} | base64 -d >legacy.token && test -s legacy.token")
}

// awaitWorkloads waits until all nodes and Pods are ready, and all rollouts are complete.
func (k kubeadmCluster) awaitWorkloads(t *testing.T) {
	t.Helper()
	k.succeedsSoon(t, "m1", kubectl+"wait --for=condition=Ready nodes --all --timeout=15s")
	namespaces := []string{"kube-flannel", "kube-system", "default"}
	if k.calico {
		namespaces = namespaces[1:]
	}
	for _, namespace := range namespaces {
		k.succeedsSoon(t, "m1", kubectl+"rollout status daemonsets,deployments,statefulsets --timeout=15s -n "+
			namespace)
	}

	k.succeedsSoon(t, "m1", kubectl+"wait --for=condition=Ready pods -A --field-selector=status.phase=Running "+
		"--timeout=15s")
	if t.Failed() {
		t.FailNow()
	}
}
