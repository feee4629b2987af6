package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const registryPassword = "correct horse: battery"

// registryUser pushes to and pulls from the repository team/app.
type registryUser struct{ options []remote.Option }

// pushBundle pushes the bundle to the cluster's registry and returns a user that trusts the CA saved by that command.
func (o operator) pushBundle(t *testing.T) registryUser {
	t.Helper()
	mentions(t, o.must(t, "bundle", "push", "--save-ca", "ca.crt"), "docker login --username admin")
	return o.registryUser(t, dialRegistry)
}

// dialRegistry opens a connection that fails soon if the registry's host loses power.
func dialRegistry(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: 3 * time.Second, KeepAlive: 2 * time.Second}).DialContext(ctx, network, address)
}

// registryUser returns a user that trusts ca.crt and connects with dial.
func (o operator) registryUser(t *testing.T,
	dial func(context.Context, string, string) (net.Conn, error)) registryUser {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(must(t, "cat", filepath.Join(o.dir, "ca.crt"))))
	return registryUser{[]remote.Option{remote.WithAuth(&authn.Basic{Username: "admin", Password: registryPassword}),
		remote.WithTransport(&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
			TLSHandshakeTimeout: 5 * time.Second, DialContext: dial})}}
}

// push pushes a random index of two images.
func (u registryUser) push(address, tag string) (v1.Hash, error) {
	ref, err := name.NewTag(address + ":5000/team/app:" + tag)
	if err != nil {
		return v1.Hash{}, err
	}
	index, err := random.Index(256<<10, 1, 2)
	if err == nil {
		err = remote.WriteIndex(ref, index, u.options...)
	}
	if err != nil {
		return v1.Hash{}, err
	}
	return index.Digest()
}

// pull downloads an image index completely and verifies it.
func (u registryUser) pull(address, tag string, want v1.Hash) error {
	ref, err := name.NewTag(address + ":5000/team/app:" + tag)
	if err != nil {
		return err
	}
	index, err := remote.Index(ref, u.options...)
	if err != nil {
		return err
	}
	if got, _ := index.Digest(); got != want {
		return fmt.Errorf("%s is %s; want %s", ref, got, want)
	}
	return validate.Index(index)
}

func (u registryUser) mustPush(t *testing.T, address, tag string) v1.Hash {
	t.Helper()
	digest, err := u.push(address, tag)
	if err != nil {
		t.Fatal(err)
	}
	return digest
}

func (u registryUser) checkTags(t *testing.T, address string, tags map[string]v1.Hash) {
	t.Helper()
	for tag, digest := range tags {
		if err := u.pull(address, tag, digest); err != nil {
			t.Errorf("at %s: %v", address, err)
		}
	}
}

// during pushes and pulls continuously before, during and after a call to happen. It returns the acknowledged tags.
func (u registryUser) during(t *testing.T, address string, happen func()) map[string]v1.Hash {
	t.Helper()
	tags := map[string]v1.Hash{}
	var done atomic.Int64
	var running sync.WaitGroup
	defer running.Wait()

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() {
		var longest time.Duration
		n := 0
		for last := time.Now(); ctx.Err() == nil; n++ {
			tag := fmt.Sprint("steady-", n)
			digest, err := u.push(address, tag)
			if err == nil {
				tags[tag], err = digest, u.pull(address, tag, digest)
			}
			if err != nil {
				testlog.Printf(t, "%s: %v", tag, err)
				continue
			}
			longest = max(longest, time.Since(last))
			last = time.Now()
			done.Add(1)
		}

		testlog.Printf(t, "%d of %d pushes with their pulls succeeded, at most %s apart", done.Load(), n, longest)
	})

	more := func() {
		enough := done.Load() + 2
		wait(t, "pushes and pulls", func(context.Context) error {
			if done.Load() < enough {
				return fmt.Errorf("%d are done", done.Load())
			}
			return nil
		})
	}

	more()
	happen()
	more()
	return tags
}

// waitForRegistry waits until the named health check of a registry succeeds.
func (o operator) waitForRegistry(t *testing.T, machine, health string) {
	t.Helper()
	client := http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // pulls verify the certificate
	wait(t, machine+" to answer /healthz/"+health, func(context.Context) error {
		answer, err := client.Get("https://" + o.address(t, machine) + ":5000/healthz/" + health)
		if err != nil {
			return err
		}
		defer func() { _ = answer.Body.Close() }()
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("got %s", answer.Status)
		}
		return nil
	})
}

func registryMachines(t *testing.T, set, count string) operator {
	f := newFixture(t, set)
	f.machines(t, "up", "--count", count)
	o := newOperator(t, f, "").withoutProxy() // "bundle push" connects to the registry
	o.write(t, filepath.Join(o.dir, "registry-password"), registryPassword+"\n")
	return o
}

// registryLogs prints the registry logs if the test has failed.
func (o operator) registryLogs(t *testing.T) {
	for _, m := range o.names(t) {
		if t.Failed() {
			r, err := o.Run(t.Context(), m, "journalctl -n 40 -u 'kubewright-re*' -u kubewright-endpoint | cut -c-300")
			testlog.Printf(t, "%s: %v\n%s", m, err, r.Stdout)
		}
	}
}

// runsFromMirror runs a Pod with a docker.io image that only the cluster's registry has.
func (o operator) runsFromMirror(t *testing.T, pod string) {
	t.Helper()
	image := o.kube(t, "-n kube-system get deployment coredns -o jsonpath={..image}")
	o.succeedsSoon(t, "m1", kubectl+"run "+pod+" --restart=Never --image-pull-policy=Always --image="+
		strings.Replace(image, "registry.k8s.io", "docker.io", 1)+" -- -version")
	o.succeedsSoon(t, "m1", kubectl+"logs "+pod+" | grep CoreDNS || { "+kubectl+"describe pod "+pod+" | tail; false; }")
}

// dockerPushes checks that a node's Docker can pull without "docker login", and that a user can push only to a project
// of that user.
func (o operator) dockerPushes(t *testing.T, registry string) {
	t.Helper()
	image := registry + "/team/docker:1"
	o.on(t, "m1", "tar -C /etc -c passwd | docker import - "+image+" && ! docker push "+image)
	login := " | docker login --username ci --password-stdin " + registry
	mentions(t, o.try(t, "m1", "echo wrong"+login+" 2>&1").Stdout, "wrong user name or password")

	o.on(t, "m1", "echo '"+registryPassword+"'"+login+" && docker push "+image)
	pause := registry + "/pause:overwritten"
	o.on(t, "m1", "docker tag "+image+" "+pause+" && ! docker push "+pause)
	mentions(t, o.try(t, "m1", "exec 2>&1; docker logout "+registry+" && docker rmi "+image+" "+pause+
		" && docker pull "+image).Stdout, "Downloaded newer image")
}

// checkLoginRequired checks whether a client without a login is refused the list of repositories.
func checkLoginRequired(t *testing.T, address string, want bool) {
	t.Helper()
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}} // pulls verify the certificate
	answer, err := client.Get("https://" + address + ":5000/v2/_catalog")
	noError(t, err)
	defer func() { _ = answer.Body.Close() }()
	if (answer.StatusCode == http.StatusUnauthorized) != want {
		t.Errorf("a request without a login got %s; want a refusal: %t", answer.Status, want)
	}
}

// checkNodePasswordIsHidden checks that the generated password of nodes is in neither a plan nor a support bundle.
func (o operator) checkNodePasswordIsHidden(t *testing.T) {
	t.Helper()
	password := strings.TrimSpace(o.on(t, "m1", "cat /var/lib/kubewright/registry-password"))
	archive := filepath.Join(o.dir, "support.tar.gz")
	o.must(t, "support-bundle", "--out", archive)
	if strings.Contains(must(t, "tar", "-xzOf", archive)+o.must(t, "plan", "-o", "json"), password) {
		t.Error("the support bundle or the plan contains the password of nodes")
	}
}

// TestThirdReference builds the cluster in docs/examples/docker.yaml on three machines: m1 is the only node, and m2 and
// m3 run both a load balancer and a registry. The registry that holds the virtual IP loses power while images are
// pushed and pulled. Later, each registry receives a push of the same tag while the other is off.
func TestThirdReference(t *testing.T) {
	o := registryMachines(t, "registry", "3")
	defer o.registryLogs(t)
	vip := o.virtualIP(t)
	before := o.snapshot(t, "m2")
	o.write(t, filepath.Join(o.dir, "statistics-password"), "made-up-for-statistics\n")
	o.write(t, filepath.Join(o.dir, "ci-password"), registryPassword+"\n")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.example(t, "docker.yaml",
		"cp[1-3]", "m1", "192.0.2.[11-13]", o.address(t, "m1"), "[control-plane]", "[control-plane, worker]",
		"lb[1-2]", "m[2-3]", "192.0.2.[21-22]", o.addresses(t, "m2", "m3"),
		"[loadbalancer]", "[loadbalancer, registry]",
		`- {name: "registry[1-2]", address: "192.0.2.[31-32]", roles: [registry]}`+"\n", "",
		`- {name: "worker[1-3]", address: "192.0.2.[41-43]", roles: [worker]}`+"\n", "",
		// The machines can neither set the clock nor raise limits, and lack IPVS.
		"timeSync:", "# timeSync:", "ulimits:", "# ulimits:", "mode: ipvs", "mode: nftables",
		"mirror.example.com", "127.0.0.1:5001", "192.0.2.100", vip))
	if plan := o.must(t, "plan"); strings.Contains(plan, registryPassword) || strings.Contains(plan, `"hash"`) {
		t.Errorf("the plan shows a secret:\n%s", plan)
	}
	o.must(t, "apply", "--yes")
	o.planEmpty(t)
	u := o.pushBundle(t)
	o.runsFromMirror(t, "both")
	o.dockerPushes(t, vip+":5000")
	checkLoginRequired(t, vip, true)
	o.checkNodePasswordIsHidden(t)

	first := o.holder(t, "m2", "m3")
	second := map[string]string{"m2": "m3", "m3": "m2"}[first]
	mentions(t, o.on(t, first, "ip address show dev eth0; date +%z; cat /etc/kubewright/keepalived.conf"),
		"inet "+vip+"/32", "+0800", "advert_int 1 ")
	mentions(t, o.fetch(t, "m1", first, "9999", "/"), " 401 ")
	mentions(t, o.on(t, "m1", "docker info"), "https://127.0.0.1:5001")
	u.mustPush(t, vip, "moved")
	tags := u.during(t, vip, func() { o.machines(t, "kill", first) })
	tags["moved"] = u.mustPush(t, vip, "moved")
	u.checkTags(t, vip, tags)
	o.runsFromMirror(t, "one")

	back := time.Now()
	o.machines(t, "start", first)
	o.waitForRegistry(t, first, "ready")
	u.checkTags(t, o.address(t, first), map[string]v1.Hash{"moved": tags["moved"]})
	o.waitForRegistry(t, first, "peers")
	o.waitForRegistry(t, first, "replicated")
	testlog.Printf(t, "%s has all images %s after it was switched on", first, time.Since(back))
	if time.Since(back) > time.Minute {
		t.Error("replication took more than a minute")
	}
	o.machines(t, "kill", second)
	u.checkTags(t, o.address(t, first), tags)

	u.mustPush(t, o.address(t, first), "conflict")
	o.on(t, first, "systemctl stop kubewright-registry")
	o.machines(t, "start", second)
	o.waitForRegistry(t, second, "ready")
	tags["conflict"] = u.mustPush(t, o.address(t, second), "conflict")
	mentions(t, o.run(t, "status").stdout, "kubewright-registry.service is inactive", "cannot reach "+first)
	o.must(t, "apply", "--yes")
	for m, other := range map[string]string{first: second, second: first} {
		o.waitForRegistry(t, m, "peers")
		o.waitForRegistry(t, m, "replicated")
		o.on(t, other, "systemctl stop kubewright-registry")
		u.checkTags(t, vip, tags)
		o.on(t, other, "systemctl start kubewright-registry")
	}
	mentions(t, o.must(t, "logs", second, "registry"), "admin pushed team/app:conflict")
	o.planEmpty(t)

	o.must(t, "reset", "--all", "--yes")
	o.on(t, "m2", "test -d /var/lib/kubewright-registry/docker/registry/v2/repositories/team/app && "+
		"rm -r /var/lib/kubewright-registry")
	for _, line := range difference(before, o.snapshot(t, "m2")) {
		if strings.Contains(line, "registry") || strings.Contains(line, "kube") {
			t.Errorf("after reset: %s", line)
		}
	}
}

// TestRegistryIsKept runs a registry without a load balancer, with one host that has no other role. It stays public
// until the cluster file decides otherwise. The images must survive a certificate renewal, a garbage collection, a move
// to another directory and a CA rotation.
func TestRegistryIsKept(t *testing.T) {
	o := registryMachines(t, "registrykept", "2")
	defer o.registryLogs(t)
	at := o.address(t, "m2")
	wants := func(dir, access string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.NewReplacer("[worker]", "[registry]",
			"[control-plane]", "[control-plane, worker, registry]").Replace(o.fileOf(t, "m1", "m2"))+`registry:
  address: `+at+`
  dataDir: `+dir+`
  users: [{username: admin, passwordFile: registry-password}]
  `+access+"\n")
	}
	wants("/srv/images", "")
	o.must(t, "apply", "--yes")
	o.on(t, "m2", "! command -v kubelet && ! command -v containerd")
	u := o.pushBundle(t)
	o.runsFromMirror(t, "generated-login")

	wants("/srv/images", "public: true")
	o.must(t, "apply", "--yes")
	checkLoginRequired(t, at, false)
	o.must(t, "rollback", "--revision", "1", "--yes")
	checkLoginRequired(t, at, true)

	// Imitate a registry and a cluster file from before registry.public existed.
	o.must(t, "apply", "--yes")
	for _, m := range []string{"m1", "m2"} {
		o.on(t, m, "sed -i s/declaredPublic/unknown/ /etc/kubewright-registry/settings.json")
	}
	wants("/srv/images", "")
	mentions(t, o.must(t, "plan"), "requiring a login is held back", "registry.public: false")
	checkLoginRequired(t, at, false)
	if status := o.run(t, "status"); status.code == 0 || !strings.Contains(status.stdout, "registry.public") {
		t.Errorf("status does not fail for the undecided registry:\n%s", status.stdout)
	}
	const private = "pullCredentials: {username: nodes, passwordCommand: [echo, another]}"
	wants("/srv/images", private)
	o.must(t, "apply", "--yes")
	checkLoginRequired(t, at, true)
	o.runsFromMirror(t, "before")
	tags := map[string]v1.Hash{"kept": u.mustPush(t, at, "kept")}

	// Use the same registry as if it were an external one.
	other := []string{"bundle", "push", at + ":5000/project", "--ca", "ca.crt"}
	mentions(t, o.run(t, other[:3]...).stderr, "with --ca")
	mentions(t, o.run(t, other...).stderr, "docker login")
	byStdin := o.command(append(other, "--username", "admin", "--password-stdin")...)
	byStdin.Stdin = strings.NewReader(registryPassword + "\n")
	if said, err := byStdin.CombinedOutput(); err != nil {
		t.Errorf("bundle push with --password-stdin failed: %v\n%s", err, said)
	}
	must(t, "mkdir", filepath.Join(o.home, ".docker"))
	o.write(t, filepath.Join(o.home, ".docker", "config.json"),
		fmt.Sprintf(`{"auths": {"%s:5000": {"username": "admin", "password": %q}}}`, at, registryPassword))
	lines := o.run(t, other...).stdout
	mentions(t, lines, `{host: registry.k8s.io, mirrors: ["https://`+at+`:5000/v2/project"]}`)
	o.write(t, filepath.Join(o.dir, "other.yaml"), o.fileOf(t, "m1", "m2")+lines)
	o.must(t, "validate", "other.yaml")

	const certificate, process = "/etc/kubernetes/pki/registry.crt", "systemctl show -p MainPID kubewright-registry"
	was := o.on(t, "m2", process)
	o.age(t, "m2", certificate, 10*time.Minute)
	o.succeedsSoon(t, "m2", "systemctl start kubewright-renewal")
	o.validFor(t, "m2", certificate, time.Hour)
	served := run(t, "openssl", "s_client", "-connect", at+":5000").stdout
	if !strings.Contains(served, o.on(t, "m2", "cat "+certificate)) || o.on(t, "m2", process) != was {
		t.Error("the renewed certificate is not served, or the registry was restarted for it")
	}
	o.on(t, "m2", "systemctl start kubewright-registry-gc")
	o.succeedsSoon(t, "m2", "systemctl is-active kubewright-registry")

	o.repairedByApply(t, []damage{{"m2", "systemctl kill --signal=STOP kubewright-registry",
		"kubewright-registry.service is suspended", `Run "kubewright apply" to restart kubewright-registry.service`}})

	wants("/srv/moved", private) // the images survive only if the hosts restart one at a time
	o.must(t, "apply", "--yes")
	u.checkTags(t, at, tags)

	o.must(t, "certificates", "rotate", "--ca", "kubernetes", "--distrust-old")
	o.staged(t)
	o.pushBundle(t).checkTags(t, at, tags)
	o.runsFromMirror(t, "after")
	o.waitForRegistry(t, "m1", "peers")
	o.waitForRegistry(t, "m2", "peers")
	o.planEmpty(t)
}
