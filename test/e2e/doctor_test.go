package e2e

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
)

// checkInitLook runs "init --look". Each host in the resulting file must be named after its hostname, and preceded by a
// comment that describes the machine or says why it is unreachable.
func (o operator) checkInitLook(t *testing.T) {
	t.Helper()
	key := filepath.Join(filepath.Dir(o.SSHConfig()), "id_ed25519")
	r := o.run(t, "init", "-", "--look", "--user", "root", "--key", key, "--hosts", o.address(t, "m2")+","+
		o.address(t, "m4")+",localhost")
	// the host key of localhost is unknown, if it runs sshd at all
	if r.code != 1 || !strings.Contains(r.stderr, "unreachable hosts: localhost;") {
		t.Errorf("init exits with %d and says:\n%s", r.code, r.stderr)
	}

	for _, want := range []string{
		"\n# Debian GNU/Linux 12 (bookworm), Linux ", "\n- {name: m2, address: " + o.address(t, "m2") +
			", roles: [control-plane, worker]}\n",
		"\n- {name: m4, address: " + o.address(t, "m4") + ", roles: [control-plane, worker]}\n",
		"\n# Unreachable: ", "\n- {name: cp3, address: localhost, roles: [control-plane, worker]}\n",
	} {
		if !strings.Contains(r.stdout, want) {
			t.Errorf("the output of init --look lacks %q:\n%s", want, r.stdout)
		}
	}
}

// checkPreflight runs "check" on fresh machines, and expects every check to pass or to warn with a measurement.
func (o operator) checkPreflight(t *testing.T) {
	t.Helper()
	r := o.run(t, "check", "--output", "json")
	var s doctor.Checks
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
		t.Fatalf("cannot parse the output of check: %v\n%s%s", err, r.stdout, r.stderr)
	}

	o.ran.add("check") // A slow disk changes its exit code.
	passed := map[string]bool{}
	for _, c := range s.Checks {
		// The test machine's disk is shared with other work, so its latency says nothing about Kubewright.
		if c.Outcome != doctor.Pass && c.Outcome != doctor.Warn && c.Name != "disk latency" {
			t.Errorf("on fresh machines, check reports %+v", c)
		}
		if c.Outcome == doctor.Pass || (c.Outcome == doctor.Warn && c.Value != "") {
			passed[c.Name] = true
		}
	}

	for _, name := range []string{"reached", "system", "processors", "memory", "disk size", "room", "clock",
		"name servers", "address", "packet size", "ports", "possible"} {
		if !passed[name] {
			t.Errorf("check has no result for %s:\n%s", name, r.stdout)
		}
	}
}

// diagnosed runs doctor and expects each of the causes, which maps a cause to an affected host. A cause that has no
// symptom yet counts as well, as an observation.
func (o operator) diagnosed(t *testing.T, causes map[string]string) doctor.Diagnosis {
	t.Helper()
	r := o.run(t, "doctor", "--output", "json")
	var d doctor.Diagnosis
	if err := json.Unmarshal([]byte(r.stdout), &d); err != nil || r.code != 1 || d.Healthy {
		t.Fatalf("doctor exits with %d: %v\n%s%s", r.code, err, r.stdout, r.stderr)
	}

	o.ran.add("doctor") // Its main use is to find a cause, which exits with 1.
	for cause, host := range causes {
		if !slices.ContainsFunc(slices.Concat(d.Causes, d.Observations), func(c doctor.Cause) bool {
			return c.Name == cause && slices.Contains(c.Hosts, host)
		}) {
			t.Errorf("doctor does not report for %s the cause %s:\n%s", host, cause, r.stdout)
		}
	}
	return d
}

// doctorNames expects doctor to list a cause, and not only an observation, whose evidence contains a text.
func (o operator) doctorNames(t *testing.T, cause, evidence string) {
	t.Helper()
	d := o.diagnosed(t, nil)
	if !slices.ContainsFunc(d.Causes, func(c doctor.Cause) bool {
		return c.Name == cause && strings.Contains(fmt.Sprint(c.Evidence), evidence)
	}) {
		t.Errorf("doctor lacks the cause %q with %q; it has %+v, and cannot explain %+v", cause, evidence, d.Causes,
			d.Unexplained)
	}
}

// checkPortConflict occupies a port that the cluster needs, and expects doctor to report it.
func (o operator) checkPortConflict(t *testing.T) {
	t.Helper()
	o.on(t, "m3", "systemd-run --quiet --unit=squatter systemd-socket-activate --listen=10250 sleep 1h")
	o.diagnosed(t, map[string]string{"ports are taken": "m3"})
	o.on(t, "m3", "systemctl stop squatter; systemctl reset-failed squatter 2>/dev/null || true")
}

// expired returns a certificate that expired yesterday.
func expired(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().AddDate(-1, 0, 0),
		NotAfter: time.Now().AddDate(0, 0, -1)}
	c, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c}))
}

// checkDoctor runs doctor on a cluster with the manual changes of clusterDrift and with further faults. m4 lacks an
// image and has a smaller MTU. m5 has m4's address and a dead DNS server. A certificate on m3 has expired. It then
// reads the log of the crashing component.
func (o operator) checkDoctor(t *testing.T) {
	t.Helper()
	const certificate = "/etc/kubernetes/pki/etcd/left.crt" // unused, and not renewed by any timer
	address := o.address(t, "m4")
	o.on(t, "m3", "cat >"+certificate+" <<'END'\n"+expired(t)+"END")
	o.on(t, "m4",
		"ip link set eth0 mtu 1400; ctr --namespace k8s.io images rm --sync $(ctr --namespace k8s.io images ls "+
			"--quiet | grep metrics-server)")
	o.on(t, "m5", "cp /etc/resolv.conf /root/was; echo 'nameserver 127.0.0.9' >/etc/resolv.conf; ip address add "+
		address+"/32 dev eth0")

	d := o.diagnosed(t, map[string]string{
		"somebody else has a host's address": "m4", "long packets get lost between hosts": "m1",
		"something was changed by hand, or is not as it was": "m2",
		"images are missing": "m4", "no name server answers": "m5", "certificates ran out": "m3",
	})

	o.on(t, "m5", "ip address del "+address+"/32 dev eth0; cat /root/was >/etc/resolv.conf; rm /root/was")
	o.on(t, "m4", "ip link set eth0 mtu 1500")
	o.on(t, "m3", "rm "+certificate)
	if !slices.ContainsFunc(d.Causes, func(c doctor.Cause) bool {
		of := strings.HasPrefix(c.Name, "something was changed")
		return of && slices.ContainsFunc(c.Explains, func(f plan.Finding) bool {
			return f.Host == "m2" && strings.HasPrefix(f.Message, "kube-apiserver")
		})
	}) {
		t.Errorf("doctor does not attribute the failure of the API server on m2 to drift: %+v", d)
	}

	// The previous container may still be shutting down.
	wait(t, "the API server on m2 to log why it does not start", func(context.Context) error {
		if r := o.run(t, "logs", "m2", "kube-apiserver"); !strings.Contains(r.stdout, "unknown flag: --no-such-flag") {
			return fmt.Errorf("got:\n%s%s", r.stdout, r.stderr)
		}
		return nil
	})

	if got := o.must(t, "logs", "m2", "kube-apiserver", "--previous"); got == "" {
		t.Error("the previous log of the API server on m2 is empty")
	}
	if got := o.must(t, "logs", "m4", "endpoint", "--lines", "50"); !strings.Contains(got, "haproxy") {
		t.Errorf("the log of the load balancer on m4 is:\n%s", got)
	}
	if r := o.run(t, "logs", "m4", "etcd"); r.code != 1 ||
		!strings.Contains(r.stderr, "container etcd not found; available containers: ") {
		t.Errorf("logs for etcd on a worker returns %+v", r)
	}
}

// checkLogsFollow follows a log and then interrupts the command.
func (o operator) checkLogsFollow(t *testing.T) {
	t.Helper()
	cmd := o.command("logs", "m1", "kubelet", "--lines", "1", "--follow")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}

	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil || line == "" {
		t.Errorf("the kubelet log of m1 starts with %q, %v", line, err)
	}
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("logs --follow ends with %v", err)
	}
}

// unpackSupportBundle creates a support bundle, checks its contents, and unpacks it into the directory that is searched
// for secrets.
func (o operator) unpackSupportBundle(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "told.tar.gz")
	o.must(t, "support-bundle", "--out", file)
	if i, err := os.Stat(file); err != nil || i.Mode().Perm() != 0o600 {
		t.Errorf("the support bundle is %v, %v", i, err)
	}

	dir := filepath.Join(o.dir, "told")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	must(t, "tar", "--extract", "--gzip", "--strip-components=1", "--directory="+dir, "--file="+file)

	// Doctor says "appears" if it could not run a check, for example if it cannot read the kernel log.
	if got := must(t, "cat", filepath.Join(dir, "doctor.txt")); !strings.HasPrefix(got, "e2e is healthy") &&
		!strings.HasPrefix(got, "e2e appears healthy") {
		t.Errorf("doctor.txt in the support bundle does not report a healthy cluster:\n%s", got)
	}

	for name, want := range map[string]string{
		"cluster.yaml": "name: e2e", "diagnosis.json": `"cluster": "e2e"`, "status.txt": "Etcd: ",
		"check.txt": "CHECK OUTCOME HOSTS FOUND", "plan.txt": "hosts: nothing to do",
		"hosts/m1/facts.json": `"hostname": "m1"`,
	} {
		mentions(t, must(t, "cat", filepath.Join(dir, name)), want)
	}

	for _, name := range []string{"hosts/m1/logs/etcd.log", "hosts/m1/logs/kube-apiserver.log",
		"hosts/m4/logs/kubelet.service.log", "hosts/m5/logs/kubewright-endpoint.service.log"} {
		// The first line names the source of the log, and is there even if the log is empty or unreadable.
		_, lines, _ := strings.Cut(must(t, "cat", filepath.Join(dir, name)), "\n")
		if strings.TrimSpace(lines) == "" || strings.Contains(lines, "-- cannot read this log: ") {
			t.Errorf("%s in the support bundle is empty or incomplete:\n%s", name, lines)
		}
	}

	if runs, err := filepath.Glob(dir + "/runs/*.jsonl"); err != nil || len(runs) == 0 {
		t.Errorf("the support bundle has no run journal: %v", err)
	}
}
