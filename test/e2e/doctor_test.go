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

	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/plan"
)

// looked has a file written of machines that are looked at: they are called what they call themselves, and above each
// stands what it is, or why that is not known.
func (o operator) looked(t *testing.T) {
	t.Helper()
	key := filepath.Join(filepath.Dir(o.SSHConfig()), "id_ed25519")
	r := o.run(t, "init", "-", "--look", "--user", "root", "--key", key, "--hosts", o.address(t, "m2")+","+
		o.address(t, "m4")+",localhost")
	// nobody knows its key, if it listens at all
	if r.code != 1 || !strings.Contains(r.stderr, "localhost did not answer") {
		t.Errorf("init exits with %d and says:\n%s", r.code, r.stderr)
	}
	for _, want := range []string{
		"\n# Debian GNU/Linux 12 (bookworm), Linux ", "\n- {name: m2, address: " + o.address(t, "m2") +
			", roles: [control-plane, worker]}\n",
		"\n- {name: m4, address: " + o.address(t, "m4") + ", roles: [control-plane, worker]}\n",
		"\n# Unreachable: ", "\n- {name: cp3, address: localhost, roles: [control-plane, worker]}\n",
	} {
		if !strings.Contains(r.stdout, want) {
			t.Errorf("of machines that were looked at, init does not say %q:\n%s", want, r.stdout)
		}
	}
}

// fit has machines checked before anything is done: they are fit, and figures say so.
func (o operator) fit(t *testing.T) {
	t.Helper()
	r := o.run(t, "check", "--output", "json")
	var s converge.Checks
	if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
		t.Fatalf("check says what cannot be read: %v\n%s%s", err, r.stdout, r.stderr)
	}
	o.ran.add("check") // A slow disk changes its exit code.
	passed := map[string]bool{}
	for _, c := range s.Checks {
		// How fast the disk of this computer is, which others use at the same time, says nothing of the program.
		if c.Outcome != converge.Pass && c.Outcome != converge.Warn && c.Name != "disk latency" {
			t.Errorf("of fresh machines, check says %+v", c)
		}
		if c.Outcome == converge.Pass || c.Outcome == converge.Warn && c.Value != "" {
			passed[c.Name] = true
		}
	}
	for _, name := range []string{"reached", "system", "processors", "memory", "disk size", "room", "clock",
		"name servers", "address", "packet size", "ports", "possible"} {
		if !passed[name] {
			t.Errorf("check says nothing of %s:\n%s", name, r.stdout)
		}
	}
}

// diagnosed has a doctor find causes, each with a host that it is named for.
func (o operator) diagnosed(t *testing.T, causes map[string]string) converge.Diagnosis {
	t.Helper()
	r := o.run(t, "doctor", "--output", "json")
	var d converge.Diagnosis
	if err := json.Unmarshal([]byte(r.stdout), &d); err != nil || r.code != 1 || d.Healthy {
		t.Fatalf("doctor exits with %d: %v\n%s%s", r.code, err, r.stdout, r.stderr)
	}
	o.ran.add("doctor") // Its main path finds a cause, and exits with 1.
	for cause, host := range causes {
		if !slices.ContainsFunc(d.Causes, func(c converge.Cause) bool {
			return c.Name == cause && slices.Contains(c.Hosts, host)
		}) {
			t.Errorf("doctor does not say of %s that %s:\n%s", host, cause, r.stdout)
		}
	}
	return d
}

// squatted has somebody else have a port on a machine that the cluster needs.
func (o operator) squatted(t *testing.T) {
	t.Helper()
	o.on(t, "m3", "systemd-run --quiet --unit=squatter systemd-socket-activate --listen=10250 true")
	o.diagnosed(t, map[string]string{"ports are taken": "m3"})
	o.on(t, "m3", "systemctl stop squatter; systemctl reset-failed squatter 2>/dev/null || true")
}

// expired is a certificate that expired yesterday.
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

// sick has a doctor look at a cluster that was changed by hand (clusterDrift) and suffers from more: m4 has lost an
// image, long packets, and its address to m5, which asks a name server that is not there; a certificate of m3 expired.
// It reads what the component says that crashes.
func (o operator) sick(t *testing.T) {
	t.Helper()
	const certificate = "/etc/kubernetes/pki/etcd/left.crt" // which nothing uses, and no timer renews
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
	if !slices.ContainsFunc(d.Causes, func(c converge.Cause) bool {
		of := strings.HasPrefix(c.Name, "something was changed")
		return of && slices.ContainsFunc(c.Explains, func(f plan.Finding) bool {
			return f.Host == "m2" && strings.HasPrefix(f.Message, "kube-apiserver")
		})
	}) {
		t.Errorf("doctor does not know what the API server of m2 suffers from: %+v", d)
	}
	// The one that ran before may still be ending.
	wait(t, "the API server of m2 to say why it does not start", func(context.Context) error {
		if r := o.run(t, "logs", "m2", "kube-apiserver"); !strings.Contains(r.stdout, "unknown flag: --no-such-flag") {
			return fmt.Errorf("it says:\n%s%s", r.stdout, r.stderr)
		}
		return nil
	})
	if got := o.must(t, "logs", "m2", "kube-apiserver", "--previous"); got == "" {
		t.Error("the API server of m2 said nothing the time before")
	}
	if got := o.must(t, "logs", "m4", "endpoint", "--lines", "50"); !strings.Contains(got, "haproxy") {
		t.Errorf("the load balancer of m4 says:\n%s", got)
	}
	if r := o.run(t, "logs", "m4", "etcd"); r.code != 1 ||
		!strings.Contains(r.stderr, "there is no container etcd; there are ") {
		t.Errorf("of etcd on a worker, logs says %+v", r)
	}
}

// followed has a log followed until somebody interrupts that.
func (o operator) followed(t *testing.T) {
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
		t.Errorf("the kubelet of m1 says %q, %v", line, err)
	}
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("following its log ends with %v", err)
	}
}

// told has everything put into one file for others, and unpacks it where secrets are looked for.
func (o operator) told(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "told.tar.gz")
	o.must(t, "support-bundle", "--out", file)
	if i, err := os.Stat(file); err != nil || i.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", i, err)
	}
	dir := filepath.Join(o.dir, "told")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	must(t, "tar", "--extract", "--gzip", "--strip-components=1", "--directory="+dir, "--file="+file)
	for _, name := range []string{"cluster.yaml", "diagnosis.json", "doctor.txt", "status.txt", "check.txt", "plan.txt",
		"hosts/m1/facts.json", "hosts/m1/logs/etcd.log", "hosts/m1/logs/kube-apiserver.log",
		"hosts/m4/logs/kubelet.service.log", "hosts/m5/logs/kubewright-endpoint.service.log"} {
		if i, err := os.Stat(filepath.Join(dir, name)); err != nil || i.Size() < 50 {
			t.Errorf("%s in it is %v, %v", name, i, err)
		}
	}
	if runs, err := filepath.Glob(dir + "/runs/*.jsonl"); err != nil || len(runs) == 0 {
		t.Errorf("no run is in it: %v", err)
	}
}
