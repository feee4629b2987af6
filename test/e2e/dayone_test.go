package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// dayOne is the cluster of the tutorial: cp1 is machine m1, and worker1 to worker3 are m2 to m4.
type dayOne struct {
	operator
	reader operator
	origin origin
	// ingress is the address of the ingress controller.
	ingress string
}

// TestDayOne follows docs/first-application.md on fresh machines, with an additional chart, as at an air-gapped site.
// The node that announces the ingress address then loses power.
func TestDayOne(t *testing.T) {
	f := newFixture(t, "dayone")
	f.machines(t, "up", "--count", "4")
	o := newOperator(t, f, "").withKeyFile(t) // as the tutorial's cluster file says
	subnet := strings.TrimSuffix(o.address(t, "m1"), "11")
	page := readTutorial(t, "first-application.md", subnet)
	d := dayOne{operator: o, reader: o.asReader(t), origin: newOrigin(t), ingress: subnet + "100"}

	const image = "library/busybox:1.37.0"
	d.origin.publishImage(t, "library/busybox", image)
	page.files["cluster.yaml"] += fmt.Sprintf("charts:\n- {name: greeter, chart: greeter, repository: %q, "+
		"version: 1.0.0, namespace: greeter, after: [web], timeout: 2m, values: {image: %q}}\n",
		d.origin.publishInRepository(t, "testdata/greeter", "greeter", "1.0.0"), "docker.io/"+image)
	for path, content := range page.files {
		o.writeFile(t, path, content)
	}
	usePrivateStore(t)

	for _, s := range page.sections {
		// The remaining sections can still pass after a failure, if the cluster exists.
		if !o.runParts(t, part{s.heading, func(t *testing.T) { d.follow(t, s) }}) &&
			o.try(t, "m1", kubectl+"get namespace web").ExitCode != 0 {
			return
		}
	}
	o.runParts(t, part{"chart", d.checkChart}, part{"volume", d.checkVolume}, part{"spread", d.checkSpread},
		part{"provisioner", d.checkProvisionerPlacement},
		part{"removal", d.checkRemovalPlan}, part{"power failure", d.losePower}, part{"drain", d.checkVolumeDrain},
		part{"history", d.checkHistory})
}

// follow runs the commands of a section, and compares their output with the page.
func (d dayOne) follow(t *testing.T, s tutorialSection) {
	for _, c := range s.commands {
		// A reader may type curl a few seconds later. All other commands have one attempt.
		var limit time.Duration
		switch is := func(command string) bool { return strings.HasPrefix(c.line, command) }; {
		case is("kubewright bundle pull"): // needs the internet; the store has a built bundle instead
			continue
		case is("kubewright bundle collect"):
			c.line += " --mirror docker.io=" + d.origin.URL
		case is("kubewright bundle import"): // only the exported file reaches the site
			d.origin.Close()
			noError(t, os.RemoveAll(bundle.DefaultDir())) // the private copy
		case is("kubewright apply"):
			c.line += " --yes"
		case is("curl"):
			c.line += " --max-time 3"
			limit = 20 * time.Second
		}

		start := time.Now()
		var r output
		err := poll(t, limit, c.line, func() error {
			r = d.reader.run(t, "-c", c.line)
			if r.code != 0 || (limit > 0 && !mentionsAll(r, c.prints...)) {
				return fmt.Errorf("exit code %d:\n%s%s", r.code, r.stdout, r.stderr)
			}
			return nil
		})
		if err != nil && limit == 0 {
			t.Fatal(err)
		} else if err != nil {
			t.Error(err)
			continue
		}
		testlog.Printf(t, "%5.1fs  $ %s\n%s", time.Since(start).Seconds(), c.line, lastLines(r.stdout, 40))
		mentions(t, r.stdout+r.stderr, c.prints...)
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// page fetches the tutorial's page through the Ingress.
func (d dayOne) page(t *testing.T) (string, error) {
	t.Helper()
	return fetchPage(t, d.ingress, "web.example.com")
}

// awaitPage waits until the page is served, and returns it.
func (d dayOne) awaitPage(t *testing.T) (page string) {
	t.Helper()
	noError(t, poll(t, 30*time.Second, "the page", func() (err error) {
		page, err = d.page(t)
		return err
	}))
	return page
}

func (d dayOne) checkChart(t *testing.T) {
	d.kube(t, "-n greeter rollout status deployment/greeter --timeout=5s")
	d.prints(t, "chart greeter ready", "status")
}

func (d dayOne) checkVolume(t *testing.T) {
	// The tutorial replaced the Pod, so a page that names the current Pod was not kept.
	pod := d.kube(t, "-n web get pods -l app=web --sort-by=.metadata.creationTimestamp -o name | tail -n 1")
	if page := d.awaitPage(t); !strings.Contains(page, "written by web-") ||
		strings.Contains(page, strings.TrimPrefix(pod, "pod/")) {
		t.Errorf("%s serves %q, want the page that its predecessor wrote", pod, page)
	}
}

func (d dayOne) checkSpread(t *testing.T) {
	nodes := strings.Fields(d.kube(t,
		"-n traefik get pods --field-selector status.phase=Running -o jsonpath={.items[*].spec.nodeName}"))
	if len(slices.Compact(slices.Sorted(slices.Values(nodes)))) < 2 {
		t.Errorf("Traefik runs on %q, want several nodes", nodes)
	}
}

// volumeNode returns the node that holds the tutorial's volume.
func (d dayOne) volumeNode(t *testing.T) string {
	t.Helper()
	volume := d.kube(t, "-n web get pvc pages -o jsonpath={.spec.volumeName}")
	return d.kube(t, "get pv '"+volume+
		"' -o jsonpath={.spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}")
}

// checkRemovalPlan plans, but does not apply, the removal of the volume's node.
func (d dayOne) checkRemovalPlan(t *testing.T) {
	must(t, "cp", filepath.Join(d.dir, "cluster.yaml"), filepath.Join(d.dir, "smaller.yaml"))
	d.must(t, "node", "remove", d.volumeNode(t), "--file", "smaller.yaml")
	mentions(t, d.must(t, "plan", "smaller.yaml"), "web/pages")
}

func (d dayOne) checkVolumeDrain(t *testing.T) {
	mentions(t, d.must(t, "node", "drain", d.volumeNode(t), "--yes", "--timeout", "1m"), "web/pages")
}

// checkHistory runs the commands that add no revision, and expects each in the history.
func (d dayOne) checkHistory(t *testing.T) {
	revisions := d.must(t, "history", "--kind", "revision")
	drained := d.volumeNode(t)
	d.must(t, "node", "uncordon", drained)

	d.kube(t, "create configmap precious")
	d.must(t, "backup", "now")
	d.kube(t, "delete configmap precious")
	d.must(t, "backup", "recover", "configmap/precious", "--namespace", "default", "--yes")
	d.must(t, "exec", "worker", "--", "true", "--password", "not-for-the-history")
	d.must(t, "join-command", "--ttl", "1m")

	idle := "worker1"
	if idle == drained { // rebooting the volume's node would interrupt the application
		idle = "worker2"
	}
	d.must(t, "node", "reboot", idle, "--yes", "--timeout", "3m", "--run", "touch /root/patched")

	got := d.must(t, "history", "--since", "7d")
	mentions(t, got, "node drain "+drained, "node uncordon "+drained,
		"backup recover configmap/precious --namespace default --from ", "exec worker -- true --password [removed]",
		"join-command, valid until", "node reboot "+idle+" --run 'touch /root/patched'")
	if strings.Contains(got, "unfinished") {
		t.Errorf("an entry lacks its result:\n%s", got)
	}
	if after := d.must(t, "history", "--kind", "revision"); after != revisions {
		t.Errorf("the revisions are\n%s\nwant\n%s", after, revisions)
	}
	mentions(t, d.must(t, "logs", "cp1", "audit", "--lines", "5000"), `"name":"precious"`)
}

// announcer returns the machine and node that answer ARP requests for the ingress address.
func (d dayOne) announcer(t *testing.T) (machine, node string) {
	t.Helper()
	d.awaitPage(t)
	neighbor := must(t, "nsenter", "--net="+d.network(), "ip", "neigh", "show", d.ingress)
	for machine, node := range map[string]string{"m2": "worker1", "m3": "worker2", "m4": "worker3"} {
		if strings.Contains(neighbor, d.on(t, machine, "cat /sys/class/net/eth0/address")) {
			return machine, node
		}
	}
	t.Fatalf("no worker announces the ingress address: %s", neighbor)
	return "", ""
}

// losePower cuts the power of the announcing node, and logs how long the page is unavailable.
func (d dayOne) losePower(t *testing.T) {
	machine, node := d.announcer(t)
	if d.volumeNode(t) == node { // MetalLB chooses by a hash, so re-create the volume on another node
		d.kube(t, "cordon "+node)
		d.kube(t, "-n web delete deployment/web pvc/pages --timeout=1m")
		d.must(t, "apply", "--yes")
		d.kube(t, "uncordon "+node)
		machine, node = d.announcer(t)
		if d.volumeNode(t) == node {
			t.Fatalf("%s still holds the volume and announces the address", node)
		}
	}
	want := d.awaitPage(t)

	start := time.Now()
	d.machines(t, "kill", machine)
	var first, lastFailure time.Duration
	successes := 0
	err := poll(t, 2*time.Minute, "the page to come back", func() error {
		got, err := d.page(t)
		if err == nil && got != want {
			err = fmt.Errorf("the page is %q, want %q", got, want)
		}
		if err != nil {
			successes = 0
			lastFailure = time.Since(start)
			return err
		}

		if first == 0 {
			first = time.Since(start)
		}

		// Some requests could still be sent to the lost node's Traefik.
		successes++
		if successes < 30 {
			return errors.New("too few requests in a row have succeeded")
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	} else {
		testlog.Printf(t, "FAILOVER: after %s lost power, the page was back in %.1fs; the last request failed at %.1fs",
			node,
			first.Seconds(), lastFailure.Seconds())
	}

	d.machines(t, "start", machine)
	d.awaitHealth(t, true)
	if got := d.awaitPage(t); got != want {
		t.Errorf("after %s returned, the page is %q, want %q", node, got, want)
	}
	noError(t, poll(t, time.Minute, "the plan to be empty", func() error {
		if r := d.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}))
}
