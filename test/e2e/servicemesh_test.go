package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// TestServiceMesh imitates three programs on the worker m2: the CNI installer of Istio, an installer that copies the
// standard CNI plugins, and Spegel.
func TestServiceMesh(t *testing.T) {
	_, o := newHosts(t, "mesh", 2)
	c := meshCluster{operator: o, registry: o.address(t, "m1") + ":5000"}
	o.writeFile(t, "password", "first")
	c.writeCluster(t, "")
	o.must(t, "apply", "--yes")
	o.testserver(t, "m2")
	before := c.nodeServices(t)

	c.installMesh(t)
	c.copyPlugins(t)
	c.startCache(t)
	c.repairChain(t)

	o.writeFile(t, "password", "second")
	c.writeCluster(t, "network: {mtu: 1400}\n")
	login := c.loginLine(t)
	o.must(t, "apply", "--yes")
	c.expectMeshedPod(t, "changed")
	mentions(t, o.on(t, "m2", "cat "+facts.FirstCNI), `"mtu"`)
	mentions(t, o.on(t, "m2", "cat "+c.hostsFile()), cacheMirror)
	if c.loginLine(t) == login {
		t.Error("the registry's password has not changed")
	}
	if after := c.nodeServices(t); after != before {
		t.Errorf("services have restarted:\n%s\nwant:\n%s", after, before)
	}

	o.must(t, "node", "reboot", "m2", "--yes", "--timeout", "5m")
	c.expectMeshedPod(t, "rebooted")
	if edits := o.on(t, "m2", "cat /var/lib/mesh/edits"); len(strings.Fields(edits)) != 1 {
		t.Errorf("the mesh had to add its plugin more than once:\n%s", edits)
	}

	o.on(t, "m2", "systemctl disable --now mesh") // a real installer ends with its Pod
	// The password reaches the backup again, and no apply follows.
	o.on(t, "m2", "cp "+c.hostsFile()+" "+certsDir+"/_backup/"+c.registry+"/")
	o.must(t, "reset", "--all", "--yes")
	if left := o.on(t, "m2", "grep -rls Authorization /etc/containerd; ls /etc/cni/net.d/*.conflist 2>/dev/null; "+
		"true"); strings.TrimSpace(left) != "" {
		t.Errorf("reset has left passwords or CNI configurations:\n%s", left)
	}
}

const (
	certsDir    = "/etc/containerd/certs.d"
	cacheMirror = "http://127.0.0.1:30020"
)

type meshCluster struct {
	operator
	// registry is configured with a login, but serves no image.
	registry string
}

func (c meshCluster) writeCluster(t *testing.T, more string) {
	c.writeFile(t, "cluster.yaml", c.fileWith(t, map[string]string{"control-plane, worker": "m1"})+
		fmt.Sprintf("- {name: m2, address: %s, roles: [worker]}\n", c.address(t, "m2"))+
		fmt.Sprintf("registries: [{host: %q, insecure: true, credentials: {username: node, passwordFile: password}}]\n",
			c.registry)+more)
}

func (c meshCluster) hostsFile() string { return certsDir + "/" + c.registry + "/hosts.toml" }

func (c meshCluster) loginLine(t *testing.T) string {
	return c.on(t, "m2", "grep Authorization "+c.hostsFile())
}

// nodeServices returns IDs that change when containerd or the kubelet restarts on m2.
func (c meshCluster) nodeServices(t *testing.T) string {
	return c.on(t, "m2", "systemctl show --property=InvocationID containerd kubelet")
}

// expectMeshedPod checks that a new Pod on m2 passes through the mesh's plugin and reaches the API, and that Kubewright
// finds nothing to repair.
func (c meshCluster) expectMeshedPod(t *testing.T, name string) {
	t.Helper()
	c.kube(t, "run "+name+" --image="+testImage+` --overrides='{"spec": {"nodeName": "m2"}}'`+
		" --image-pull-policy=Never --restart=OnFailure --command -- /testserver connect kubernetes.default:443")
	c.eventually(t, "the Pod "+name+" to reach the API", kubectl+"get pod "+name+" -o jsonpath={.status.phase}",
		"Succeeded")
	c.on(t, "m2", "ls /var/lib/mesh/pod-"+name)
	c.kube(t, "delete pod "+name)

	c.statusRecovers(t)
	c.nothing(t, "after the Pod "+name)
}

func (c meshCluster) installMesh(t *testing.T) {
	dir := filepath.Dir(buildProgram(t, "./testdata/mesh"))
	c.write(t, filepath.Join(dir, "mesh.service"),
		"[Service]\nExecStart=/opt/cni/bin/mesh\n[Install]\nWantedBy=multi-user.target\n")
	c.copyTo(t, "m2", dir, "/var/lib/mesh")
	c.on(t, "m2", "cd /var/lib/mesh && cp mesh /opt/cni/bin/ && cp mesh.service /etc/systemd/system/ && "+
		"systemctl daemon-reload && systemctl enable --now mesh")
	c.eventuallyOn(t, "m2", "the mesh to edit the chain", "cat /var/lib/mesh/edits", facts.FirstCNI)
	c.nothing(t, "after the mesh has joined the chain")
	c.expectMeshedPod(t, "first")
}

// copyPlugins overwrites a plugin that no Pod uses with another program. It then damages one that all Pods use.
func (c meshCluster) copyPlugins(t *testing.T) {
	c.on(t, "m2", "cp /bin/false /opt/cni/bin/macvlan")
	c.expectMeshedPod(t, "copied")

	c.on(t, "m2", "head -c 1000 /bin/false >/opt/cni/bin/portmap")
	c.failsWith(t, "status", "m2", "/opt/cni/bin/portmap", "kubewright apply")
	c.must(t, "apply", "--yes")
	c.on(t, "m2", "cmp /bin/false /opt/cni/bin/macvlan")
}

// startCache does what Spegel does at its first start.
func (c meshCluster) startCache(t *testing.T) {
	login := c.loginLine(t)
	c.on(t, "m2", fmt.Sprintf(`cd %s && mkdir _backup && mv %[2]s _backup/ && mkdir %[2]s &&
cat >%[2]s/hosts.toml <<'END'
server = 'https://%[2]s'

[host.'%[3]s']
capabilities = ['pull', 'resolve']
END`, certsDir, c.registry, cacheMirror))
	c.must(t, "apply", "--yes")

	mentions(t, c.on(t, "m2", "cat "+c.hostsFile()), cacheMirror, strings.TrimSpace(login))
	if r := c.try(t, "m2", "grep -rl Authorization "+certsDir+"/_backup"); r.ExitCode == 0 {
		t.Errorf("the backup still has a password in %s", r.Stdout)
	}
	c.nothing(t, "after the cache has started")
}

// repairChain edits one of Kubewright's settings in the file that the mesh has written.
func (c meshCluster) repairChain(t *testing.T) {
	c.on(t, "m2", `sed -i 's/"hairpinMode": true/"hairpinMode": false/' `+facts.FirstCNI)
	c.failsWith(t, "status", "m2", facts.FirstCNI, "kubewright apply")
	c.must(t, "apply", "--yes")
	mentions(t, c.on(t, "m2", "cat "+facts.FirstCNI), `"hairpinMode": true`, `"mesh"`)
}
