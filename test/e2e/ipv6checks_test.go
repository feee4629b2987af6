package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// pinnedDeployment is the manifest of one test server. Its arguments are the name and the node.
const pinnedDeployment = `apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      nodeName: %[2]s
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: ` + testImage + `
        imagePullPolicy: Never
        args: [serve, "8080"]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
---
`

const serverService = `apiVersion: v1
kind: Service
metadata: {name: server}
spec:
  type: NodePort
  ipFamilyPolicy: PreferDualStack
  selector: {app: server}
  ports: [{port: 80, targetPort: 8080, nodePort: 30080}]
`

// Command prefixes that run the test server's subcommands in the client Pod.
const (
	clientConnects = kubectl + "exec deployment/client -- /testserver connect "
	clientResolves = kubectl + "exec deployment/client -- /testserver resolve "
)

// deployPods runs the Pod "client" on m2 and the Pod "server" on m3, so that all their traffic crosses nodes.
func (c ipCluster) deployPods(t *testing.T) {
	c.testserver(t, "m2", "m3")
	c.kube(t, "apply -f - <<'EOF'\n"+fmt.Sprintf(pinnedDeployment, "client", "m2")+
		fmt.Sprintf(pinnedDeployment, "server", "m3")+serverService+"EOF")
	c.awaitPods(t)
}

func (c ipCluster) awaitPods(t *testing.T) {
	t.Helper()
	c.kube(t, "rollout status deployment/client --timeout=1m")
	c.kube(t, "rollout status deployment/server --timeout=1m")
}

// commonChecks returns the checks that every new cluster must pass. overhead is the size of the encapsulation in bytes.
func (c ipCluster) commonChecks(overhead int) []part {
	return []part{
		{"status and plan", c.checkStatusAndPlan},
		{"full-size packets", func(t *testing.T) { c.checkPackets(t, overhead) }},
		{"Services", c.checkServices},
		{"DNS", c.checkDNS},
		{"masquerading", c.checkMasquerading},
		{"logs", func(t *testing.T) { mentions(t, c.kube(t, "logs deployment/server"), "listening on port 8080") }},
		{"status probes each family", c.checkProbedFamilies},
		{"NetworkPolicies", c.checkPolicies},
	}
}

// output runs a command on a machine and returns its standard output, or an error with all of its output.
func (c ipCluster) output(t *testing.T, machine, command string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := c.Run(ctx, machine, command)
	if err != nil {
		return "", err
	}
	if r.ExitCode != 0 {
		return "", fmt.Errorf("on %s: %s: exit code %d\n%s%s", machine, command, r.ExitCode, r.Stdout, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout), nil
}

// passesSoon fails the test, but does not end it, unless a check passes within a few seconds.
func passesSoon(t *testing.T, what string, check func() error) {
	t.Helper()
	if err := poll(t, 20*time.Second, what, check); err != nil {
		t.Error(err)
	}
}

// awaitAddresses waits until "kubectl get" prints one address for each family, in the cluster's order.
func (c ipCluster) awaitAddresses(t *testing.T, object, path string) (addresses []string) {
	t.Helper()
	noError(t, poll(t, 20*time.Second, "the addresses of "+object, func() error {
		out, err := c.output(t, "m1", kubectl+"get "+object+" -o jsonpath='{"+path+"}'")
		addresses = strings.Fields(out)
		if err == nil && !slices.EqualFunc(addresses, c.families,
			func(a string, f ipFamily) bool { return familyOf(a) == f }) {
			err = fmt.Errorf("got %q; want one address for each of %v", addresses, c.families)
		}
		return err
	}))
	return addresses
}

func (c ipCluster) podAddresses(t *testing.T, app string) []string {
	t.Helper()
	return c.awaitAddresses(t, "pods -l app="+app, ".items[*].status.podIPs[*].ip")
}

func (c ipCluster) checkStatusAndPlan(t *testing.T) {
	s := c.podNetwork(t)
	if n := s.PodNetwork; !s.Healthy || n.Pods.Reached == 0 || n.API.Reached < 2 || n.DNS.Reached < 2 {
		t.Errorf("status reports healthy=%t and the Pod network %+v", s.Healthy, n)
	}
	for _, f := range c.families {
		if !slices.Contains(s.PodNetwork.Families, f.name) {
			t.Errorf("status probed %q, but not %s", s.PodNetwork.Families, f.name)
		}
	}

	for _, m := range ipClusterNodes {
		got := c.awaitAddresses(t, "node "+m, `.status.addresses[?(@.type=="InternalIP")].address`)
		if !slices.Equal(got, c.internal[m]) {
			t.Errorf("the node %s has the addresses %q; want %q", m, got, c.internal[m])
		}
	}
	c.nothing(t, "after apply")
}

// checkProbedFamilies blocks new TCP connections between Pods on m2. Status must report that for each family.
func (c ipCluster) checkProbedFamilies(t *testing.T) {
	rules := "table inet site {\nchain forward {\ntype filter hook forward priority 10;\n"
	for _, f := range c.families {
		rules += fmt.Sprintf("%[1]s saddr %[2]s %[1]s daddr %[2]s meta l4proto tcp ct state new drop\n", f.nftables,
			f.podRange)
	}
	c.on(t, "m2", "nft -f - <<'EOF'\n"+rules+"}\n}\nEOF")
	defer c.on(t, "m2", "nft delete table inet site")

	var missed []status.MissedTarget
	for _, n := range c.podNetwork(t).PodNetwork.From {
		if n.Node == "m2" {
			missed = append(missed, n.Missed...)
		}
	}

	for _, f := range c.families {
		if !slices.ContainsFunc(missed, func(m status.MissedTarget) bool {
			return m.Kind == status.PodTarget && familyOf(m.Address.Addr().String()) == f
		}) {
			t.Errorf("status does not report that Pods on m2 cannot reach other Pods over %s: %+v", f.name, missed)
		}
	}
}

// inTestPod is a command prefix that enters the network namespace of the machine's test Pod.
const inTestPod = `nsenter --net --target "$(pgrep --newest --full '^/testserver serve')" `

// checkPackets sends the largest packets that a Pod's interface allows, in both directions and in each family. Neither
// the Pods nor their nodes may fragment them, and the MTU may be lower than the node's only by overhead.
func (c ipCluster) checkPackets(t *testing.T, overhead int) {
	for from, app := range map[string]string{"m2": "server", "m3": "client"} {
		const printMTU = "ip -oneline link show eth0 | grep -o 'mtu [0-9]*'"
		var nodeMTU, podMTU int
		_, err := fmt.Sscanf(c.on(t, from, printMTU+" && "+inTestPod+printMTU), "mtu %d\nmtu %d", &nodeMTU, &podMTU)
		noError(t, err)
		if podMTU < nodeMTU-overhead {
			t.Errorf("the Pod on %s has the MTU %d; want at least %d", from, podMTU, nodeMTU-overhead)
		}

		for _, to := range c.podAddresses(t, app) {
			ping := inTestPod + fmt.Sprintf("ping -M do -s %d -c 3 -i 0.1 -w 3 %s", podMTU-familyOf(to).pingHeaders, to)
			const countFragments = "nstat -asz IpFragCreates Ip6FragCreates | awk '/Frag/ {print $1, $2}'"
			before := c.on(t, from, countFragments)
			passesSoon(t, fmt.Sprintf("packets of %d bytes from the Pod on %s to %s", podMTU, from, to), func() error {
				_, err := c.output(t, from, ping)
				return err
			})
			if after := c.on(t, from, countFragments); after != before || !strings.Contains(after, "Ip6FragCreates") {
				t.Errorf("%s fragmented packets to %s; its counters changed from %q to %q", from, to, before, after)
			}
		}
	}
}

// checkConnection checks that the client Pod can open a TCP connection.
func (c ipCluster) checkConnection(t *testing.T, host, port string) {
	t.Helper()
	address := net.JoinHostPort(host, port)
	passesSoon(t, "a connection from the Pod on m2 to "+address, func() error {
		_, err := c.output(t, "m1", clientConnects+"'"+address+"'")
		return err
	})
}

// checkPolicies checks that a policy closes the server Pod in each IP family, and that a rule opens it again.
func (c ipCluster) checkPolicies(t *testing.T) {
	apply := func(ingress string) {
		c.kube(t, "apply -f - <<<'{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: server}, "+
			"spec: {podSelector: {matchLabels: {app: server}}, ingress: ["+ingress+"]}}'")
	}
	addresses := c.podAddresses(t, "server")

	apply("")
	for _, address := range addresses {
		c.eventually(t, "the policy to close "+address,
			clientConnects+"'"+net.JoinHostPort(address, "8080")+"' 1s 2>&1; true", "i/o timeout")
	}
	apply("{from: [{podSelector: {matchLabels: {app: client}}}]}")
	for _, address := range addresses {
		c.checkConnection(t, address, "8080")
	}
	c.kube(t, "delete networkpolicy server")
}

// checkServed checks that the server Pod responds to a request from outside the cluster.
func checkServed(t *testing.T, host, port string) {
	t.Helper()
	url := "http://" + net.JoinHostPort(host, port) + "/hostname"
	passesSoon(t, url, func() error {
		name, err := fetchURL(t, url, "")
		if err == nil && !strings.HasPrefix(name, "server-") {
			err = fmt.Errorf("got the host name %q", name)
		}
		return err
	})
}

// checkServices checks the cluster IPs, and the NodePort on every node, in each family.
func (c ipCluster) checkServices(t *testing.T) {
	for _, address := range c.awaitAddresses(t, "service server", ".spec.clusterIPs[*]") {
		c.checkConnection(t, address, "80")
	}
	for _, m := range ipClusterNodes {
		for _, address := range c.internal[m] {
			checkServed(t, address, "30080")
		}
	}
}

// checkDNS queries the DNS Service in each family for the addresses of all families.
func (c ipCluster) checkDNS(t *testing.T) {
	want := slices.Sorted(slices.Values(c.awaitAddresses(t, "service server", ".spec.clusterIPs[*]")))
	for _, server := range c.awaitAddresses(t, "-n kube-system service kube-dns", ".spec.clusterIPs[*]") {
		passesSoon(t, "a response from the DNS server "+server, func() error {
			out, err := c.output(t, "m1", clientResolves+server+" server.default.svc.cluster.local.")
			if got := slices.Sorted(slices.Values(strings.Fields(out))); err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("got %q; want %q", got, want)
			}
			return err
		})
	}
	c.checkConnection(t, "server", "80") // uses the Pod's resolv.conf
	c.checkConnection(t, "kubernetes.default", "443")
}

// checkMasquerading connects from a Pod to this computer, which has no route to Pods and can reply only to a node.
func (c ipCluster) checkMasquerading(t *testing.T) {
	for _, node := range c.internal["m2"] {
		ssh, err := net.DialTimeout("tcp", net.JoinHostPort(node, "22"), 5*time.Second)
		noError(t, err)
		local, _, err := net.SplitHostPort(ssh.LocalAddr().String())
		noError(t, errors.Join(err, ssh.Close()))
		listener, err := net.Listen("tcp", net.JoinHostPort(local, "0")) // the kernel completes the handshake
		noError(t, err)
		c.checkConnection(t, local, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port))
		noError(t, listener.Close())
	}
}

// vipProbe returns a function that checks the API at the virtual IP on a new connection, with a user's kubeconfig.
func (c ipCluster) vipProbe(t *testing.T) func() error {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(c.must(t, "kubeconfig")))
	noError(t, err)
	if want := "https://" + net.JoinHostPort(c.vip(), "6443"); config.Host != want {
		t.Fatalf("the kubeconfig has the server %s; want %s", config.Host, want)
	}

	tlsConfig, err := rest.TLSConfigFor(config)
	noError(t, err)
	client := http.Client{Timeout: time.Second,
		Transport: &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}}
	return func() error {
		reply, err := client.Get(config.Host + "/readyz")
		if err != nil {
			return err
		}
		if reply.StatusCode != http.StatusOK {
			err = errors.New(reply.Status)
		}
		return errors.Join(err, reply.Body.Close())
	}
}

// checkFailover cuts the power of the virtual IP's holder, and logs how long the API is unavailable. When the host is
// back, the cluster must recover without an apply.
func (c ipCluster) checkFailover(t *testing.T) {
	probe := c.vipProbe(t)
	holder := c.holder(t, ipClusterNodes...)
	noError(t, poll(t, 20*time.Second, "the API at the virtual IP", probe))
	start := time.Now()
	c.machines(t, "kill", holder)
	if err := poll(t, 30*time.Second, "the virtual IP to fail over", probe); err != nil {
		t.Error(err)
		c.logNetworks(t)
	} else {
		testlog.Printf(t, "FAILOVER: after %s lost power, the API was back at %s in %.1fs", holder, c.vip(),
			time.Since(start).Seconds())
	}

	c.machines(t, "start", holder)
	// The API shows the Pods' old state at first, so wait for real traffic.
	noError(t, poll(t, 90*time.Second, "the Pods to run again", func() error {
		_, err := c.output(t, "m1", clientConnects+"server:80")
		return err
	}))
	c.awaitHealth(t, true)
	c.checkServices(t)
	passesSoon(t, "the plan to be empty", func() error {
		if r := c.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
}
