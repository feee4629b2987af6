package e2e

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// thinkingTime is the delay before each answer. It exceeds the time limit of a login.
const thinkingTime = 20 * time.Second

// cloud is a set of machines that the workstation reaches through NAT. Host cpN is machine mN.
type cloud struct {
	operator
	reader operator
	subnet string
}

// TestReadme follows the README on a terminal, with three hosts behind NAT and a reader who answers slowly.
func TestReadme(t *testing.T) {
	c := newCloud(t)
	commands := c.readmeCommands(t, "init", "bundle pull", "apply", "kubeconfig")
	c.succeeds(t, commands["init"], 0)
	usePrivateStore(t)
	t.Run("pull", func(t *testing.T) { c.pull(t, commands["bundle pull"]) })
	t.Run("closed ports", func(t *testing.T) { c.closedPorts(t, commands["apply"]) })
	c.succeeds(t, commands["apply"], 1)
	mentions(t, c.succeeds(t, commands["kubeconfig"], 0), "is behind NAT")
	c.runParts(t, part{"application", c.deploy}, part{"reboot", c.reboot}, part{"SSH alias", c.alias},
		part{"a host joins", c.blockedJoin}, part{"a host is down", c.hostDown})
}

func newCloud(t *testing.T) cloud {
	f := newFixture(t, "readme")
	f.machines(t, "up", "--count", "4")
	o := newOperator(t, f, "") // it knows the host keys only by the private addresses
	must(t, "rm", filepath.Join(o.dir, "cluster.yaml"))
	c := cloud{o, o.asReader(t).withEnv("TERM=xterm"), strings.TrimSuffix(o.address(t, "m1"), "11")}
	// The hosts cannot reach each other's public addresses. Of the private ones, the test itself needs SSH.
	rules := "add table ip cloud\nadd chain ip cloud in { type nat hook prerouting priority dstnat; }\n"
	for n := 1; n <= 4; n++ {
		rules += fmt.Sprintf("add rule ip cloud in iifname outside ip daddr %s dnat to %s\n", c.public(n), c.private(n))
	}
	c.switched(t, rules+"add rule ip cloud in iifname outside tcp dport != 22 drop\n")
	return c
}

// public returns the public address of a machine. Such addresses form no range.
func (c cloud) public(n int) string { return fmt.Sprint(c.subnet, 100+2*n) }

func (c cloud) private(n int) string { return fmt.Sprint(c.subnet, 10+n) }

// readmeCommands returns the README's first commands by their names, which must be complete and in order.
func (c cloud) readmeCommands(t *testing.T, names ...string) map[string]string {
	public := strings.NewReplacer(c.private(1), c.public(1), c.private(2), c.public(2), c.private(3), c.public(3))
	var lines []string
	for _, command := range readTutorial(t, "../README.md", c.subnet).sections[0].commands {
		if line, ours := strings.CutPrefix(command.line, "bin/"); ours {
			lines = append(lines, public.Replace(line))
		}
	}

	if !slices.EqualFunc(lines, names, strings.Contains) {
		t.Fatalf("the README has the commands %q; want %q", lines, names)
	}
	commands := map[string]string{}
	for i, name := range names {
		commands[name] = lines[i]
	}
	return commands
}

// enter runs a command on a terminal, and agrees to its questions, whose number must be as given.
func (c cloud) enter(t *testing.T, line string, questions int) (screen string, code int) {
	t.Helper()
	terminal := c.reader
	start := time.Now()
	terminal.program = "script"
	cmd := terminal.command("--quiet", "--return", "--command", "stty cols 120 rows 40 && "+line, "/dev/null")
	keys, err := cmd.StdinPipe()
	noError(t, err)
	out, err := cmd.StdoutPipe()
	noError(t, err)
	noError(t, cmd.Start())

	var shown strings.Builder
	asked := 0
	for display := bufio.NewReader(out); err == nil; {
		var text string
		text, err = display.ReadString(']')
		shown.WriteString(text)
		if strings.HasSuffix(text, "[y/N]") {
			asked++
			time.Sleep(thinkingTime)
			_, err = io.WriteString(keys, "y\n")
		}
	}

	_ = cmd.Wait() // the caller checks the exit code
	testlog.Printf(t, "%5.1fs  $ %s\n%s", time.Since(start).Seconds(), line, lastLines(shown.String(), 30))
	if asked != questions {
		t.Errorf("%s asked %d questions; want %d", line, asked, questions)
	}
	return shown.String(), cmd.ProcessState.ExitCode()
}

func (c cloud) succeeds(t *testing.T, line string, questions int) string {
	t.Helper()
	screen, code := c.enter(t, line, questions)
	if code != 0 {
		t.Fatalf("%s: exit code %d", line, code)
	}
	return screen
}

func (c cloud) fails(t *testing.T, line string, questions int) string {
	t.Helper()
	screen, code := c.enter(t, line, questions)
	if code != 1 {
		t.Fatalf("%s: exit code %d; want 1", line, code)
	}
	return screen
}

// pull downloads from an imitation of upstream's servers. Debian's packages come from the built bundle.
func (c cloud) pull(t *testing.T, line string) {
	built := showJSON(t)
	u := pulltest.New(t, repacked(t, built))
	c.succeeds(t, line+" --packages-from "+built.Kubernetes+" "+strings.Join(pullFlags(u, u.URL), " "), 0)
	if showJSON(t).Digest == built.Digest {
		t.Error("the pulled bundle is not the one in use")
	}
}

// securityGroup drops the packets between machines that match an nftables expression.
func (c cloud) securityGroup(t *testing.T, match string) {
	c.switched(t, "add table bridge groups\n"+
		"add chain bridge groups through { type filter hook forward priority filter; }\n"+
		"add rule bridge groups through "+match+" drop\n")
}

func (c cloud) openPorts(t *testing.T) { c.switched(t, "delete table bridge groups\n") }

func (c cloud) unchanged(t *testing.T, machines ...string) {
	for _, m := range machines {
		c.on(t, m, "test ! -e /var/lib/kubewright/identity.json && test ! -e /usr/local/bin/kubelet")
	}
}

func (c cloud) closedPorts(t *testing.T, apply string) {
	c.securityGroup(t, "ether type ip")
	ports := []string{"2379/tcp from", "2380/tcp from", "6443/tcp from", "10250/tcp from", "8472/udp from"}
	mentions(t, c.fails(t, apply, 4), ports...) // three host keys, and the plan
	mentions(t, c.fails(t, "kubewright check", 0), ports...)
	c.unchanged(t, "m1", "m2", "m3")
	c.openPorts(t)

	c.securityGroup(t, "ip protocol icmp") // silence on an unused UDP port must not count as a failure
	defer c.openPorts(t)
	screen, _ := c.enter(t, "kubewright check", 0) // the disk may be too slow
	mentions(t, screen, "30 tests of ports between hosts passed")
}

func (c cloud) deploy(t *testing.T) {
	mentions(t, c.succeeds(t, "kubectl get nodes -o wide", 0), c.private(1), c.private(2), c.private(3))
	c.writeFile(t, "served.yaml", strings.ReplaceAll(served, "IMAGE", c.testserver(t, "m1", "m2", "m3")))
	c.succeeds(t, "kubectl apply -f served.yaml && kubectl rollout status deployment/served --timeout=3m", 0)
	c.isServed(t)
}

// isServed requests the application through every node. It has two Pods, so one request crosses the Pod network.
func (c cloud) isServed(t *testing.T) {
	for n := 1; n <= 3; n++ {
		var page string
		noError(t, poll(t, 30*time.Second, "the application", func() (err error) {
			page, err = fetchURL(t, "http://"+c.public(n)+":30080/hostname", "")
			return err
		}))
		mentions(t, page, "served-")
	}
}

func (c cloud) reboot(t *testing.T) {
	members := []string{"m1", "m2", "m3"}
	for _, m := range members {
		c.on(t, m, "touch /run/before-reboot")
	}
	c.succeeds(t, "kubewright node reboot --all", 1)
	for _, m := range members {
		c.on(t, m, "test ! -e /run/before-reboot")
	}
	c.isServed(t)
	c.succeeds(t, "kubectl logs deployment/served", 0)
	mentions(t, c.succeeds(t, "kubewright apply", 0), "nothing to do")
}

// editedFile writes a copy of the cluster file with one replacement.
func (c cloud) editedFile(t *testing.T, name, old, replacement string) {
	file := must(t, "cat", filepath.Join(c.dir, "cluster.yaml"))
	if !strings.Contains(file, old) {
		t.Fatalf("%q is not in:\n%s", old, file)
	}
	c.writeFile(t, name, strings.ReplaceAll(file, old, replacement))
}

func (c cloud) alias(t *testing.T) {
	const alias = "first.onion" // resolvers reject this domain without a query (RFC 7686)
	c.write(t, filepath.Join(c.home, ".ssh", "config"), "Host "+alias+"\n  HostName "+c.public(1)+"\n")
	c.editedFile(t, "alias.yaml", c.public(1), alias)
	c.succeeds(t, "kubewright kubeconfig alias.yaml --out alias.conf", 0)
	mentions(t, c.succeeds(t, "kubectl --kubeconfig alias.conf cluster-info", 0), c.public(1))
}

// blockedJoin adds a worker with a public address on its interface, to which only VXLAN is closed.
func (c cloud) blockedJoin(t *testing.T) {
	c.on(t, "m4", "ip address add 203.0.113.4/32 dev eth0")
	c.editedFile(t, "more.yaml", "\nhosts:\n", "\nhosts:\n- {name: w1, address: "+c.public(4)+", roles: [worker]}\n")
	c.securityGroup(t, "ip daddr "+c.private(4)+" udp dport 8472")
	defer c.openPorts(t)
	mentions(t, c.fails(t, "kubewright apply more.yaml --yes --accept-new-host-keys", 0),
		"unreachable: 8472/udp from cp1 to w1", "8472/udp on w1 (203.0.113.4)")
	c.unchanged(t, "m4")
}

// hostDown checks that the other hosts keep the private address of an unreachable one.
func (c cloud) hostDown(t *testing.T) {
	c.machines(t, "kill", "m3")
	screen, _ := c.enter(t, "kubewright plan more.yaml --full", 0)
	mentions(t, screen, c.private(3)+":6443") // in the worker's load balancer
	for _, wrong := range []string{c.public(3) + ":6443", c.public(3) + ":2379", "required ports are unreachable"} {
		if strings.Contains(screen, wrong) {
			t.Errorf("the plan has %q", wrong)
		}
	}
}
