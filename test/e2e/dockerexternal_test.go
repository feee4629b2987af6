package e2e

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestExternalDocker builds a cluster on a machine with Debian's Docker, and checks that this Docker stays unchanged.
func TestExternalDocker(t *testing.T) {
	f := newFixture(t, "owndocker")
	f.machines(t, "up", "--count", "1", "--debian", "13")
	o := newOperator(t, f, "")
	o.installsDocker(t, "m1")
	hosts := o.fileWith(t, map[string]string{"control-plane, worker": "m1"})
	refused := func(settings string, why ...string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), hosts+settings)
		r := o.run(t, "apply", "--yes")
		if r.code == 0 {
			t.Fatalf("apply accepted %s:\n%s", settings, r.stdout)
		}
		mentions(t, r.stdout+r.stderr, why...)
	}
	configures := func(settings string) {
		o.on(t, "m1", `echo '{"default-runtime": "mine", "runtimes": {"mine": {"path": "/root/runc"}}, `+settings+
			`}' >/etc/docker/daemon.json && systemctl reset-failed && systemctl restart docker`)
	}
	const external = "runtime: {name: docker, docker: {external: true}, maxConcurrentDownloads: 9}"
	o.on(t, "m1", "systemctl stop docker.service")
	refused("runtime: {name: docker}", "the host already has its own Docker")
	refused(external, "the host's Docker is not responding")
	configures(`"bip": "10.244.7.1/24", "exec-opts": ["native.cgroupdriver=cgroupfs"]`)
	refused(external, "the cgroup driver cgroupfs", "overlaps the cluster's CIDR 10.244.0.0/16",
		"no effect on the host's own Docker: runtime.maxConcurrentDownloads")
	configures(`"bip": "172.17.0.1/16", "exec-opts": ["native.cgroupdriver=systemd"]`)

	const pause = "registry.k8s.io/pause:3.10.2"
	o.on(t, "m1", startsMine+" && docker tag mine "+pause)
	refused(external, "Docker already has an image "+pause)
	o.on(t, "m1", "docker rmi "+pause)

	const own = "cat /etc/docker/daemon.json; which docker containerd containerd-shim-runc-v2 runc; " +
		"systemctl show -p MainPID docker containerd; " + processOfMine
	const all = "docker ps -aq; docker images -q; findmnt -lno TARGET | grep -v netns/default | grep docker; " + own
	wasOwn := o.on(t, "m1", own)
	wasAll := o.on(t, "m1", all)
	o.must(t, "apply", "--yes")
	o.nothing(t, "after the first apply")
	t.Run("Pods", func(t *testing.T) { o.dockerRunsPods(t, "m1") })
	if now := o.on(t, "m1", own); now != wasOwn {
		t.Errorf("the host's Docker changed from\n%s\nto\n%s", wasOwn, now)
	}
	refused("runtime: {root: /srv/containerd}", "would lose its containerd data in /var/lib/containerd")
	o.must(t, "reset", "--all", "--yes")
	if now := o.on(t, "m1", "docker rmi "+testImage+" >/dev/null; "+all); now != wasAll {
		t.Errorf("after reset, the host's Docker changed from\n%s\nto\n%s", wasAll, now)
	}
}

// TestLeavingOwnDocker moves Pods from Debian's Docker to containerd, back to Docker, and to containerd again. Docker
// keeps running a user's container throughout. Finally, the user uninstalls Docker on one host, and reset restores the
// other host's own containerd.
func TestLeavingOwnDocker(t *testing.T) {
	f := newFixture(t, "leavedocker")
	f.machines(t, "up", "--count", "2", "--debian", "13")
	o := newOperator(t, f, "")
	both := []string{"m1", "m2"}
	o.installsDocker(t, both...)
	for _, m := range both {
		o.on(t, m, `echo '{"default-runtime": "mine", "runtimes": {"mine": {"path": "/root/runc"}}, `+
			`"exec-opts": ["native.cgroupdriver=systemd"]}' >/etc/docker/daemon.json && systemctl restart docker && `+
			startsMine)
	}
	const containerd = "cat /etc/containerd/config.toml; readlink /proc/$(systemctl show -P MainPID containerd)/exe"
	own := o.on(t, "m1", containerd)
	mine := o.on(t, "m1", processOfMine)
	hosts := o.fileWith(t, map[string]string{"control-plane": "m1", "worker": "m2"})
	becomes := func(runtime, says string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"),
			hosts+"runtime: {name: "+runtime+", docker: {external: "+strconv.FormatBool(runtime == "docker")+"}}\n")
		mentions(t, strings.Join(strings.Fields(o.must(t, "plan")), " "), says)
		o.staged(t)
		o.eventually(t, "nodes to be ready with "+runtime, kubectl+
			`get nodes -o wide | awk '$2 == "Ready" {print $NF}' | cut -d: -f1 | xargs`, runtime+" "+runtime)
		o.planEmpty(t)
		if now := o.on(t, "m1", processOfMine); now != mine {
			t.Errorf("the user's container was process %s, and is %s", mine, now)
		}
	}
	serves := func() {
		t.Helper()
		o.succeedsSoon(t, "m1", kubectl+"exec deployment/web -- /testserver connect web:8080")
	}
	becomes("docker", "cri-dockerd")
	o.testserver(t, "m2") // this image is in no registry
	o.kube(t, "create deployment web --image "+testImage+" --port 8080 -- /testserver serve 8080")
	o.kube(t, "expose deployment web")
	serves()
	for _, next := range [][2]string{{"containerd", "Docker stays"}, {"docker", "containerd stays"},
		{"containerd", "images are copied"}} {
		becomes(next[0], next[1])
		serves()
		o.on(t, "m2", "docker run --rm --network host mine sleep 0")
	}
	o.on(t, "m1", "test $(docker ps -a --format {{.Names}}) = mine && ! pgrep cri-dockerd")

	o.on(t, "m2", "docker rm --force mine && "+
		"DEBIAN_FRONTEND=noninteractive apt-get purge --yes docker.io docker-cli containerd runc")
	o.staged(t)
	o.planEmpty(t)
	serves()
	o.must(t, "status")

	o.must(t, "reset", "--all", "--yes")
	if now := o.on(t, "m1", containerd); now != own {
		t.Errorf("after reset, the host's containerd changed from\n%s\nto\n%s", own, now)
	}
	o.on(t, "m1", "docker run --rm --network host mine sleep 0")
	if now := o.on(t, "m1", processOfMine); now != mine {
		t.Errorf("the user's container was process %s, and after reset is %s", mine, now)
	}
	o.on(t, "m2", "! pgrep containerd && ! pgrep -x pause")
}

// startsMine starts a user's container. processOfMine prints its PID if docker exec still works in it.
const (
	startsMine = "tar -C / -ch bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') | docker import - mine && " +
		"docker run --detach --name mine mine sleep infinity"
	processOfMine = "docker exec mine sleep 0 && docker inspect -f {{.State.Pid}} mine"
)

// installsDocker copies Debian's Docker packages to the machines, which cannot reach a mirror, and installs them. It
// adds a runc wrapper that does not need CAP_SYS_RESOURCE.
func (o operator) installsDocker(t *testing.T, machines ...string) {
	t.Helper()
	o.installOnDebian13(t, "docker.io docker-cli", machines...)
	for _, m := range machines {
		o.on(t, m, `install /dev/stdin /root/runc <<'END'
#!/bin/sh
case "$*" in *--bundle*) sed -i 's/"oomScoreAdj":-/"oomScoreAdj":/' config.json; esac
exec runc "$@"
END`)
	}
}

// installOnDebian13 installs packages, separated by spaces, on identical machines that cannot reach a mirror.
func (o operator) installOnDebian13(t *testing.T, packages string, machines ...string) {
	t.Helper()
	o.installFromRelease(t, "trixie", packages, machines...)
}

// installFromRelease is like installOnDebian13 for the Debian release with the given code name.
func (o operator) installFromRelease(t *testing.T, release, packages string, machines ...string) {
	t.Helper()
	dir := t.TempDir()
	o.write(t, filepath.Join(dir, "status"), o.on(t, machines[0], "cat /var/lib/dpkg/status")+"\n")
	must(t, "sh", "-ec", `cd "$0"; mkdir -p lists/partial archives/partial
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $2 main" >sources.list
for command in update "install --download-only --no-install-recommends $1"; do
	apt-get -qq -o Dir::State="$0" -o Dir::State::status="$0/status" -o Dir::Cache="$0" \
		-o Dir::Etc::SourceList="$0/sources.list" -o Dir::Etc::SourceParts=/dev/null $command
done`, dir, packages, release)
	for _, m := range machines {
		o.copyTo(t, m, filepath.Join(dir, "archives"), "/root/packages")
		o.on(t, m, "DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /root/packages/*.deb")
	}
}
