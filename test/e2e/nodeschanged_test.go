package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// changeNodesByHand changes nodes outside of Kubewright: a Node is deleted, and registers again or not; an earlier
// cluster has left a CNI configuration; a host gets another hostname or address. After each change the node must
// recover, with apply where needed, and its Pods must reach those on another node.
func (o operator) changeNodesByHand(t *testing.T) {
	image := o.testserver(t, "m2", "m3")
	o.on(t, "m1", "cat <<'END' | "+kubectl+"apply -f -\n"+strings.ReplaceAll(eachNode, "IMAGE", image)+"END")
	o.reached(t)
	ofNode := func() string { t.Helper(); return o.kube(t, "get node m3 -o jsonpath={.spec.podCIDR}") }

	t.Run("deleted", func(t *testing.T) {
		o.kube(t, "delete node m3")
		if p := strings.Join(o.plan(t).changes(), "\n"); !strings.Contains(p, "m3 node-registered m3") {
			t.Errorf("the plan lists only\n%s", p)
		}
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		o.reached(t)
	})

	t.Run("deleted and registered again", func(t *testing.T) {
		was := ofNode()
		// The Pods of a node survive if it registers again within 40 s.
		o.kube(t, "delete node m3")
		o.on(t, "m3", "systemctl restart kubelet")
		o.eventually(t, "m3 to have a Pod CIDR", kubectl+"get node m3 -o jsonpath={.spec.podCIDR}", "/")
		now := ofNode()
		if now == was {
			t.Fatalf("the node got the Pod CIDR %s again, so the test proves nothing", now)
		}

		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		o.reached(t)
		gateway := strings.Replace(now, ".0/", ".1/", 1)
		got := o.on(t, "m3", "ip -brief address show cni0")
		if !strings.Contains(got, gateway) || strings.Count(got, "/24") != 1 {
			t.Errorf("the bridge has %s; want %s alone", got, gateway)
		}
	})

	t.Run("a CNI configuration of an earlier cluster", func(t *testing.T) {
		o.on(t, "m3", "cat >/etc/cni/net.d/10-calico.conflist <<'END'\n"+calico+"END")
		o.kube(t, "delete pod -l app=each --wait")
		o.reached(t)
		o.on(t, "m3", "rm /etc/cni/net.d/10-calico.conflist")
	})

	t.Run("another host name", func(t *testing.T) {
		o.on(t, "m3", "hostname other && echo other >/etc/hostname && systemctl restart kubelet")
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		if got := o.on(t, "m3", "hostname"); got != "m3" {
			t.Errorf("the host is called %s", got)
		}
		if got := o.kube(t, "get nodes -o jsonpath='{.items[*].metadata.name}'"); got != "m1 m2 m3" {
			t.Errorf("the nodes are %s", got)
		}
		o.on(t, "m3", "systemctl restart kubelet")
		o.reached(t)
	})

	t.Run("another address", func(t *testing.T) {
		was := o.address(t, "m3")
		now := was[:strings.LastIndex(was, ".")] + ".99"
		o.on(t, "m3", "ip address add "+now+"/32 dev eth0")
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(o.fileOf(t, "m1", "m2 m3"),
			"{name: m3,", "{name: m3, internalAddresses: ["+now+"],", 1))
		o.must(t, "apply", "--yes")
		o.planEmpty(t)
		o.eventually(t, "flannel to use it", kubectl+"get node m3 -o yaml | grep public-ip", now)
		mentions(t, o.kube(t, "get node m3 -o wide"), now)
		o.reached(t)
		o.succeedsSoon(t, "m1", kubectl+"exec $("+kubectl+"get pod -l app=each --field-selector spec.nodeName=m3 "+
			"-o name) -- /testserver connect kubernetes.default:443")
	})
	if got := o.must(t, "status"); !strings.Contains(got, " is healthy.") {
		t.Errorf("status says:\n%s", got)
	}
}

// reached waits until the Pod of eachNode on m2 reaches the one on m3.
func (o operator) reached(t *testing.T) {
	t.Helper()
	const of = kubectl + "get pod -l app=each --field-selector status.phase=Running,spec.nodeName="
	o.eventually(t, "the Pod on m2 to reach the one on m3", "from=$("+of+"m2 -o name) && "+
		"to=$("+of+"m3 -o jsonpath='{.items[0].status.podIP}') && "+
		kubectl+"exec $from -- /testserver connect $to:8080 && echo reached", "reached")
}

// eachNode is a DaemonSet with a Pod on each worker.
const eachNode = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: each, namespace: default}
spec:
  selector: {matchLabels: {app: each}}
  template:
    metadata: {labels: {app: each}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: each
        image: IMAGE
        imagePullPolicy: Never
        args: [serve, "8080"]
`

// calico is the CNI configuration that Calico leaves behind. Neither its plugin nor the cluster that it queries exists
// any more.
const calico = `{"name": "k8s-pod-network", "cniVersion": "0.3.1", "plugins": [
  {"type": "calico", "datastore_type": "kubernetes", "ipam": {"type": "calico-ipam"},
   "kubernetes": {"kubeconfig": "/etc/cni/net.d/calico-kubeconfig"}},
  {"type": "portmap", "snat": true, "capabilities": {"portMappings": true}}
]}
`
