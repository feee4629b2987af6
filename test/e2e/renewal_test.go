package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var untouched = flag.Duration("untouched", 31*time.Minute, "how long TestUntouched leaves its cluster alone")

const (
	renewNow     = "systemctl start kubewright-renewal.service"
	stopRenewal  = "systemctl stop kubewright-renewal.timer"
	ourLeaves    = "/etc/kubernetes/*.conf /etc/kubernetes/pki/*.crt /etc/kubernetes/pki/etcd/*.crt"
	kubeletsOwn  = "/var/lib/kubelet/pki/*-current.pem"
	neverRestart = "crictl ps -q --name '^(kube-apiserver|etcd)' | sort; systemctl show -p MainPID kubelet"
)

// TestRenewal checks renewal of certificates that approach expiry on a running cluster, and of certificates that expire
// while all machines are off.
func TestRenewal(t *testing.T) {
	t.Run("stacked etcd", func(t *testing.T) {
		planes := []string{"m1", "m2", "m3"}
		o := renewalMachines(t, "renewal", 3)
		o.applyHourlyCerts(t, map[string]string{"control-plane, worker": "m1 m2 m3"}, "")
		o.renewedInTime(t, planes...)
		o.tookTurns(t, planes...)
		o.bootWithExpiredCerts(t)
		o.healthyAgain(t)
		o.planEmpty(t)
	})

	t.Run("dedicated etcd", func(t *testing.T) {
		o := renewalMachines(t, "signer", 3)
		before := map[string][]string{"m1": o.snapshot(t, "m1"), "m2": o.snapshot(t, "m2")}
		o.applyHourlyCerts(t, map[string]string{"control-plane": "m1", "etcd": "m2", "worker": "m3"},
			"backup: {disabled: true}\netcd: {events: {hosts: [m2]}}\n")
		o.renewedInTime(t, "m1", "m2")
		o.healthyAgain(t) // a stopped timer is only a warning
		o.statusSays(t, "kubewright-renewal.timer is not active")
		o.bootWithExpiredCerts(t)
		o.eventuallyOn(t, "m2", "renewal to fail", "systemctl is-failed kubewright-renewal.service", "failed")
		o.statusSays(t, "the last run of kubewright-renewal.service failed")
		o.must(t, "apply", "--yes")
		o.healthyAgain(t)
		o.must(t, "reset", "--all", "--yes")

		for m, was := range before {
			for _, line := range difference(was, o.snapshot(t, m)) {
				if !strings.Contains(line, "network-online.target") && !strings.Contains(line, "/root/.kube") {
					t.Errorf("%s after reset: %s", m, line)
				}
			}
		}
	})
}

// TestUntouched checks that a cluster outlives its certificates several times without an apply or a restart. The
// certificates last 13 minutes, which only the binary built with the tag "quick" accepts. They are then renewed with
// more than 5 minutes left, which is how long the API server can take to reload its client certificates.
func TestUntouched(t *testing.T) {
	o := renewalMachines(t, "untouched", 2)
	o.program = buildQuick(t)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"),
		o.fileWith(t, map[string]string{"control-plane": "m1", "etcd, worker": "m2"})+"certificates: {validity: 13m}\n")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after the first apply")
	o.eventually(t, "kubectl top", kubectl+"top nodes", "m1")
	before := o.on(t, "m1", neverRestart)
	tick := time.NewTicker(15 * time.Second)
	defer tick.Stop()

	for start := time.Now(); time.Since(start) < *untouched; <-tick.C {
		for _, m := range o.names(t) {
			o.validFor(t, m, ourLeaves, time.Minute)
			// A kubelet may rotate a certificate when only 90 seconds are left.
			o.validFor(t, m, kubeletsOwn, 15*time.Second)
			// These requests use the certificates of etcd, the kubelet and the front proxy.
			for _, args := range []string{"get --raw /api/v1/nodes/" + m + "/proxy/healthz", "top nodes"} {
				if r := o.try(t, "m1", kubectl+args); r.ExitCode != 0 {
					t.Errorf("after %s, kubectl %s: %s", time.Since(start), args, r.Stderr)
				}
			}
		}
	}

	if o.on(t, "m1", neverRestart) != before {
		t.Error("the API server, etcd or the kubelet of m1 was restarted")
	}
	o.healthyAgain(t)
	o.checkBackup(t)
}

func renewalMachines(t *testing.T, name string, count int) operator {
	t.Helper()
	f := newFixture(t, name)
	f.machines(t, "up", "--count", fmt.Sprint(count))
	return newOperator(t, f, "")
}

// applyHourlyCerts creates a cluster whose certificates are valid for one hour.
func (o operator) applyHourlyCerts(t *testing.T, roles map[string]string, more string) {
	t.Helper()
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileWith(t, roles)+"certificates: {validity: 1h}\n"+more)
	o.must(t, "apply", "--yes")
	o.nothing(t, "after the first apply")
}

func (o operator) statusSays(t *testing.T, want string) {
	t.Helper()
	if got := o.run(t, "status").stdout; !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
		t.Errorf("status does not say %q:\n%s", want, got)
	}
}

// renewedInTime makes the certificates of all given hosts due and triggers their renewal simultaneously. It leaves the
// renewal timers stopped.
func (o operator) renewedInTime(t *testing.T, hosts ...string) {
	t.Helper()
	before := map[string]string{}
	for _, m := range hosts {
		o.on(t, m, stopRenewal)
		o.age(t, m, ourLeaves, 18*time.Minute)
		before[m] = o.on(t, m, neverRestart)
	}

	for _, m := range hosts {
		o.on(t, m, renewNow+" --no-block")
	}

	for _, m := range hosts {
		if r := o.try(t, m, renewNow); r.ExitCode != 0 {
			t.Errorf("renewal fails on %s", m)
		}
		testlog.Print(t, o.on(t, m, "journalctl -q -o short-precise -t kubewright-renewal -t kubewright-signer"))
		o.validFor(t, m, ourLeaves, 50*time.Minute)
		if o.on(t, m, neverRestart) != before[m] {
			t.Errorf("renewal restarted the API server, etcd or the kubelet of %s", m)
		}
	}
}

// tookTurns checks that each control plane node was healthy again before the next one began its renewal.
func (o operator) tookTurns(t *testing.T, planes ...string) {
	t.Helper()
	var lines, order []string
	for _, m := range planes {
		lines = append(lines, strings.Split(o.on(t, m, "journalctl -q -o short-unix -t kubewright-renewal | "+
			"awk '/restarting|is healthy/ {print $1, $NF}'"), "\n")...)
	}

	slices.Sort(lines)
	for _, line := range lines {
		_, what, _ := strings.Cut(line, " ")
		order = append(order, what)
	}

	if !slices.Equal(order, slices.Repeat([]string{"kube-controller-manager", "kube-scheduler", "healthy"},
		len(planes))) {
		t.Errorf("control plane nodes did not renew one at a time: %q", lines)
	}
}

// bootWithExpiredCerts reboots all machines with expired certificates.
func (o operator) bootWithExpiredCerts(t *testing.T) {
	t.Helper()
	for _, m := range o.names(t) {
		o.on(t, m, "systemctl stop kubelet")
		o.age(t, m, ourLeaves+" "+kubeletsOwn, -time.Minute)
	}
	o.machines(t, "kill", "--all")
	o.machines(t, "start", "--all")
}

// healthyAgain waits until status succeeds and the API server reaches every kubelet.
func (o operator) healthyAgain(t *testing.T) {
	t.Helper()
	start := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := machines.Wait(ctx, "the cluster to be healthy", func(context.Context) error {
		if r := o.try(t, "m1", "nodes=$("+kubectl+"get nodes -o name) && for n in $nodes; do "+kubectl+
			"get --raw /api/v1/nodes/${n#*/}/proxy/healthz || exit; done"); r.ExitCode != 0 {
			return errors.New(r.Stderr)
		}
		if r := o.run(t, "status"); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	}); err != nil {
		t.Fatalf("the cluster did not become healthy again: %v\n%s\n%s",
			err, o.run(t, "status").stdout, o.on(t, "m1", "journalctl -qn 40 -u kubewright-renewal"))
	}
	testlog.Printf(t, "%5.1fs  until the cluster is healthy", time.Since(start).Seconds())
}

// leafFile is a file that contains a leaf certificate.
type leafFile struct {
	*x509.Certificate
	path string
	// with returns the content of the file with the certificate replaced.
	with func(der []byte) string
}

func (o operator) leafFiles(t *testing.T, machine, patterns string) (list []leafFile) {
	t.Helper()
	embedded := regexp.MustCompile(`client-certificate-data: (\S+)`)
	all := o.on(t, machine, "for f in "+patterns+"; do [ ! -e $f ] || { echo @@$f; cat $f; }; done") + "\n"
	for _, file := range strings.Split(all, "@@")[1:] {
		path, text, _ := strings.Cut(file, "\n")
		inner := []byte(text)
		wrap := func(b []byte) string { return string(b) }
		if m := embedded.FindStringSubmatch(text); m != nil {
			inner, _ = base64.StdEncoding.DecodeString(m[1])
			wrap = func(b []byte) string { return strings.Replace(text, m[1], base64.StdEncoding.EncodeToString(b), 1) }
		}

		block, rest := pem.Decode(inner)
		if block == nil {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatalf("parsing the certificate in %s on %s: %v", path, machine, err)
		}

		if !c.IsCA {
			list = append(list, leafFile{c, path, func(der []byte) string {
				return wrap(append(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: der}), rest...))
			}})
		}
	}

	if len(list) == 0 {
		t.Fatalf("%s has no certificates in %s", machine, patterns)
	}
	return list
}

func (o operator) validFor(t *testing.T, machine, patterns string, least time.Duration) {
	t.Helper()
	for _, l := range o.leafFiles(t, machine, patterns) {
		if left := time.Until(l.NotAfter); left < least {
			t.Errorf("%s %s has %s left; want %s", machine, l.path, left, least)
		}
	}
}

// age re-signs the matching certificates with a one-hour lifetime, of which the duration left remains.
func (o operator) age(t *testing.T, machine, patterns string, left time.Duration) {
	t.Helper()
	o.resign(t, machine, patterns, time.Hour, left)
}

// resign is like age with another lifetime.
func (o operator) resign(t *testing.T, machine, patterns string, lifetime, left time.Duration) {
	t.Helper()
	cas := map[string]tls.Certificate{}
	for _, name := range []string{"ca", "etcd/ca", "front-proxy-ca"} {
		both := []byte(o.on(t, "m1", "cd /etc/kubernetes/pki; cat "+name+".crt "+name+".key"))
		ca, err := tls.X509KeyPair(both, both)
		if err != nil {
			t.Fatal(err)
		}
		cas[ca.Leaf.Subject.CommonName] = ca
	}

	dir := t.TempDir()
	script := ""
	for i, l := range o.leafFiles(t, machine, patterns) {
		l.NotBefore = time.Now().Add(left - lifetime)
		l.NotAfter = time.Now().Add(left)
		ca := cas[l.Issuer.CommonName]
		der, err := x509.CreateCertificate(rand.Reader, l.Certificate, ca.Leaf, l.PublicKey, ca.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		o.write(t, filepath.Join(dir, fmt.Sprint(i)), l.with(der))
		script += fmt.Sprintf("cat /root/aged/%d >%s && sync %[2]s && ", i, l.path)
	}
	o.copyTo(t, machine, dir, "/root/aged")
	o.on(t, machine, script+"rm -r /root/aged")
}
