package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// loginPassword is the password of all users of the test registry and proxy. It contains characters that need escaping
// in URLs and in systemd units.
const loginPassword = `hunter2 $a%b@c:/"#\d`

// TestRuntime changes the container runtime and kubelet settings of a running cluster. m1 serves a registry and a
// proxy. Names below .test are reachable only through that proxy.
func TestRuntime(t *testing.T) {
	_, o := newHosts(t, "runtime", 2)
	m1 := o.address(t, "m1")
	o.write(t, filepath.Join(o.dir, "password"), loginPassword)
	file := o.fileOf(t, "m1", "m2") + strings.ReplaceAll(`registries:
- {host: "M1:5000", insecure: true, credentials: {username: node, passwordFile: password}}
- {host: "localhost:5000", credentials: {username: node, passwordFile: password}}
- {host: "M1:5001", mirrors: ["https://M1:5000"]}
- {host: far.test, insecure: true, credentials: {username: node, passwordFile: password}}
`, "M1", m1)
	apply := func(t *testing.T, more string, planned ...string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+more)
		plan := o.must(t, "plan")
		mentions(t, strings.Join(strings.Fields(plan), " "), planned...)
		said := o.must(t, "apply", "--yes")
		if strings.Contains(plan+said, "hunter2") {
			t.Errorf("a password is shown:\n%s%s", plan, said)
		}
		o.planEmpty(t)
	}
	apply(t, "")
	o.servesRegistry(t)

	t.Run("logins", func(t *testing.T) { o.logins(t, m1) })
	t.Run("CNI status", o.cniStatus)
	t.Run("CNI delegation", o.cniDelegation)

	t.Run("kubeletSANs", func(t *testing.T) {
		// Request a certificate as a kubelet would after a cloud controller manager gave it these addresses.
		o.on(t, "m2", servingRequest(t))
		o.eventually(t, "the approver to refuse", kubectl+"-n kube-system logs deployment/kubewright-approver",
			"m2.cloud.test")
		if got := o.kube(t, "get csr cloud -o jsonpath={.status.conditions}"); got != "" {
			t.Errorf("a request for names that are not in the cluster file has the conditions %s", got)
		}
		file = strings.Replace(file, "{name: m2,", "{name: m2, kubeletSANs: [m2.cloud.test, 192.0.2.7],", 1)
		apply(t, "")
		o.kube(t, "wait csr/cloud --for=jsonpath={.status.certificate} --timeout=1m")
	})

	environment := func(t *testing.T, unit string) string {
		t.Helper()
		return o.on(t, "m2", `tr '\0' '\n' </proc/$(systemctl show --value -p MainPID `+unit+`)/environ`)
	}
	const dropIns = `files:
- {source: mine.conf, path: /etc/systemd/system/containerd.service.d/mine.conf, roles: [worker]}
- {source: mine.conf, path: /etc/systemd/system/kubelet.service.d/mine.conf, roles: [worker]}
`
	t.Run("a broken drop-in is taken out again", func(t *testing.T) {
		o.write(t, filepath.Join(o.dir, "broken.toml"), "[")
		o.write(t, filepath.Join(o.dir, "cluster.yaml"),
			file+"files: [{path: /etc/containerd/conf.d/x.toml, source: broken.toml, roles: [worker]}]")
		mentions(t, o.run(t, "apply", "--yes").stderr, "containerd")
		apply(t, "", "drop-in cleanup")
	})

	t.Run("drop-ins", func(t *testing.T) {
		o.write(t, filepath.Join(o.dir, "mine.conf"), "[Service]\nEnvironment=MINE=1\n")
		apply(t, dropIns, "containerd.service restarts", "kubelet.service restarts")
		for _, unit := range []string{"containerd", "kubelet"} {
			mentions(t, environment(t, unit), "MINE=1")
		}
	})

	t.Run("a proxy in the place of drop-ins", func(t *testing.T) {
		before := o.containers(t, "m2")
		apply(t, fmt.Sprintf(`runtime: {proxy: {url: "http://%s:3128", noProxy: [%[1]s],
  credentials: {username: me, passwordFile: password}}}`, m1), "kubelet.service restarts afterwards")
		if got := environment(t, "containerd") + environment(t, "kubelet"); strings.Contains(got, "MINE") {
			t.Errorf("a removed drop-in is still in effect:\n%s", got)
		}

		o.on(t, "m2", "crictl pull far.test/node/token && crictl pull "+m1+":5000/node/basic")
		if got := o.on(t, "m1", "journalctl -o cat -u proxy | grep CONNECT | sort -u"); got != "CONNECT far.test:443" {
			t.Errorf("requests to the proxy:\n%s", got)
		}
		if got := o.on(t, "m2", "(systemctl show containerd; journalctl) | grep hunter2 || true"); got != "" {
			t.Errorf("the password is shown:\n%s", got)
		}
		if now := o.containers(t, "m2"); now != before {
			t.Errorf("containers were restarted:\n%s\n\n%s", before, now)
		}
	})

	t.Run("another root", func(t *testing.T) {
		// Outside /var/lib, local test machines have a file system from which containers cannot start.
		before := o.containers(t, "m1") + "\n" + o.containers(t, "m2")
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), file+"runtime: {root: /data/containerd}")
		mentions(t, o.run(t, "apply", "--yes").stderr, "containers need overlay mounts")
		now := o.containers(t, "m1") + "\n" + o.containers(t, "m2") // may include a terminating test Pod
		for id := range strings.FieldsSeq(before) {
			if !strings.Contains(now, id) {
				t.Errorf("container %s was stopped for a move that could not work", id)
			}
		}

		o.on(t, "m1", "systemctl stop registry") // images cannot be pulled again
		apply(t, "runtime: {root: /var/lib/images}", "runtime.root moves from /var/lib/containerd to /var/lib/images")
		o.eventually(t, "a Pod to run again", kubectl+"exec stays -- /testserver connect 127.0.0.1:8080", "")
		for _, m := range o.names(t) {
			o.on(t, m, "! ls -d /var/lib/containerd && ! grep /var/lib/containerd /proc/mounts && "+
				"grep -q /var/lib/images /proc/mounts")
		}
		if got := environment(t, "containerd"); strings.Contains(got, "PROXY") {
			t.Errorf("a removed proxy is still in effect:\n%s", got)
		}
		mentions(t, o.must(t, "status"), " is healthy")
	})

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m2", "! ls -d /data && ! ls -d /var/lib/images && ! ls -d /etc/containerd")
}

// servesRegistry starts the registry and the proxy on m1.
func (o operator) servesRegistry(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	must(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", noDWARF, "-ldflags=-s -w", "-o", dir, "../testserver")
	o.write(t, filepath.Join(dir, "password"), loginPassword)
	o.copyTo(t, "m1", dir, "/root/test")
	o.on(t, "m1", "systemd-run -u registry /root/test/testserver registry 5000 /root/test/password && "+
		"systemd-run -u proxy /root/test/testserver proxy 3128 5000 /root/test/password")
	o.eventually(t, "the registry to listen", "/root/test/testserver connect 127.0.0.1:5000", "")
}

// logins pulls images with the node's credentials and with a Pod's, directly and through a mirror. It leaves the Pod
// named stays running.
func (o operator) logins(t *testing.T, m1 string) {
	pod := func(name, image, policy string, port int) {
		o.kube(t, fmt.Sprintf(`run %s --image=%s --image-pull-policy=%s `+
			`--overrides='{"spec":{"imagePullSecrets":[{"name":"team%d"}]}}' -- serve 8080`, name, image, policy, port))
	}

	o.on(t, "m1", "crictl pull localhost:5000/node/basic")
	for _, port := range []int{5000, 5001} {
		host := fmt.Sprint(m1, ":", port)
		o.kube(t, fmt.Sprintf(`create secret docker-registry team%d --docker-server=%s --docker-username=team `+
			`--docker-password="$(cat /root/test/password)"`, port, host))
		for _, way := range []string{"basic", "token"} {
			o.on(t, "m2", "! crictl pull "+host+"/team/"+way)
			pod(fmt.Sprint(way, port), host+"/team/"+way, "Always", port)
		}
	}

	// Wait before the node pulls, so that the layers are also fetched with the Pod's credentials.
	const ready = "wait pod --all --for=condition=Ready --timeout=90s || ! " + kubectl + "events"
	o.kube(t, ready)
	o.kube(t, "delete pod --all")
	for _, image := range []string{":5000/node/basic", ":5000/node/token", ":5001/node/basic", ":5001/node/token"} {
		o.on(t, "m2", "crictl pull "+m1+image)
	}

	// the Pod's own secret is not valid for this image
	pod("stays", m1+":5000/node/basic:1", "IfNotPresent", 5000)
	o.kube(t, ready)
}

// cniStatus checks that a node without a flannel subnet is reported as not ready.
func (o operator) cniStatus(t *testing.T) {
	o.on(t, "m2", "mv /run/flannel/subnet.env /root")
	o.try(t, "m1", kubectl+"wait node/m2 --for=condition=Ready=false --timeout=1m")
	mentions(t, o.kube(t, "get node m2 -o jsonpath={.status.conditions}"), "flanneld has not got a subnet")
	o.on(t, "m2", "mv /root/subnet.env /run/flannel")
	o.kube(t, "wait node/m2 --for=condition=Ready --timeout=1m")
}

// cniDelegation calls the CNI plugin directly, because containerd never sends GC. It uses the plugin in the agent's
// binary, because the bundle's may be older.
func (o operator) cniDelegation(t *testing.T) {
	dir := t.TempDir()
	must(t, "cp", buildAgent(t), dir+"/flannel")
	o.copyTo(t, "m2", dir, "/root/cni")
	o.on(t, "m2", "ip netns add test")
	defer o.on(t, "m2", "ip netns delete test; ip link delete test0")

	call := func(command, plugin string) string {
		// The bridge plugin fails at the route, after it has created the interface.
		return o.try(t, "m2", `echo '{"cniVersion": "1.1.0", "name": "test", "cni.dev/valid-attachments": [],
"delegate": {"type": "`+plugin+`", "bridge": "test0", "isGateway": false},
"ipam": {"routes": [{"dst": "192.0.2.0/24", "gw": "198.51.100.1"}]}}' | CNI_COMMAND=`+command+
			" CNI_CONTAINERID=test CNI_NETNS=/run/netns/test CNI_IFNAME=eth0 CNI_PATH=/opt/cni/bin "+
			"/root/cni/flannel && echo succeeded").Stdout
	}

	mentions(t, call("ADD", "bridge"), "failed to add route")
	o.on(t, "m2", "! ip link show master test0 | grep veth && ! ls /var/lib/cni/flannel/test")
	mentions(t, call("GC", "bridge"), "succeeded")
	mentions(t, call("GC", "missing"), "the plugin missing could not collect garbage")
}

// servingRequest returns a command that requests a serving certificate for m2 with an additional name and address.
func servingRequest(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:  pkix.Name{CommonName: "system:node:m2", Organization: []string{"system:nodes"}},
		DNSNames: []string{"m2", "m2.cloud.test"}, IPAddresses: []net.IP{{192, 0, 2, 7}},
	}, key)
	if err != nil {
		t.Fatal(err)
	}

	request := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
	return `kubectl --kubeconfig /etc/kubernetes/kubelet.conf create --validate=false -f - <<END
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: cloud}
spec:
  signerName: kubernetes.io/kubelet-serving
  usages: [digital signature, server auth]
  request: ` + base64.StdEncoding.EncodeToString(request) + "\nEND"
}
