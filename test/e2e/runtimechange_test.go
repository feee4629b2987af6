package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// socketUser is a Pod that mounts the Docker socket, as CI runners do.
const socketUser = `apiVersion: v1
kind: Pod
metadata: {name: builder, namespace: default}
spec:
  nodeName: m5
  volumes: [{name: docker, hostPath: {path: /var/run/docker.sock}}]
  containers:
  - name: web
    image: ` + testImage + `
    imagePullPolicy: Never
    args: [serve, "8080"]
    volumeMounts: [{name: docker, mountPath: /var/run/docker.sock}]
`

// TestRuntimeChange moves a cluster of three control plane nodes and two workers from Docker to containerd under load:
// first one worker, then all other hosts, with apply killed midway. The workload's image is in no registry. Finally,
// one worker moves back to Docker and then to CRI-O.
func TestRuntimeChange(t *testing.T) {
	_, o := newHosts(t, "runtimechange", 5)
	wants := func(all, m5 string) {
		t.Helper()
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(o.file(t, "runtime: {name: "+all+"}\n"),
			"{name: m5,", "{name: m5, runtime: {name: "+m5+"},", 1))
	}
	has := func(all, m5 string) {
		t.Helper()
		o.eventually(t, "nodes to be ready with their runtimes", kubectl+
			`get nodes -o wide | awk '$2 == "Ready" {print $NF}' | cut -d: -f1 | xargs`, strings.Repeat(all+" ", 4)+m5)
		o.planEmpty(t)
	}
	wants("docker", "docker")
	o.staged(t)
	l := o.loaded(t)
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+"apply -f -\n"+socketUser+"EOF")
	o.on(t, "m5", "docker tag "+testImage+" short:1")

	wants("docker", "containerd")
	said := strings.Join(strings.Fields(o.must(t, "plan")), " ")
	for _, want := range []string{"docker will be replaced by containerd: the node is drained",
		`mount "/var/run/docker.sock"`,
		"use that runtime: default/builder"} {
		if !strings.Contains(said, want) {
			t.Errorf("the plan does not contain %q:\n%s", want, said)
		}
	}
	o.must(t, "status")

	// The containers of Pods never cause this refusal, as the later changes without --allow show.
	o.on(t, "m5", "docker create --name mine --volume pages:/data "+testImage+" serve 8080")
	if r := o.run(t, "apply", "--yes"); r.code == 0 ||
		!mentionsAll(r, "container mine; volume pages", "--allow DockerDataLoss") {
		t.Fatalf("with the user's container in Docker, apply exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	o.on(t, "m5", "docker container inspect mine && docker volume inspect pages")
	o.must(t, "apply", "--yes", "--allow", "DockerDataLoss", "--cluster", "e2e")
	has("docker", "containerd")
	l.unnoticed(t, "one worker")
	o.on(t, "m5", "crictl inspecti short:1 && ! pgrep dockerd && ! ip link show docker0 && ! ls /var/lib/docker")
	if r := o.run(t, "rollback", "--revision", "1", "--yes"); r.code == 0 ||
		!strings.Contains(r.stderr, "the container runtime of m5 has changed") {
		t.Fatalf("a rollback of the finished change exits with %d:\n%s", r.code, r.stderr)
	}
	if r := o.run(t, "rollback", "--revision", "1", "--yes", "--exclude", "m5"); r.code != 0 ||
		!mentionsAll(r, "the container runtime of m5 may have changed") {
		t.Errorf("a rollback without m5 exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	o.on(t, "m5", "crictl inspecti short:1 && ! pgrep dockerd")

	wants("containerd", "containerd")
	s := o.start(t, "apply", "--yes", "--output", "json")
	if _, more := s.until(func(v event.Event) bool {
		timeline(t, v)
		return v.Kind == event.ResourceStarted && strings.HasPrefix(v.Resource, "runtime-change")
	}); !more {
		t.Fatal("no host started the runtime change")
	}
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	s.end()
	o.staged(t)
	has("containerd", "containerd")
	l.unnoticed(t, "all others")
	l.end(t)

	for _, next := range []string{"docker", "cri-o"} {
		wants("containerd", next)
		o.staged(t)
		has("containerd", next)
	}
	o.must(t, "status")
	o.must(t, "reset", "--all", "--yes")
	for _, m := range []string{"m1", "m5"} {
		o.on(t, m, "! grep -E ' /(run|var/lib)/(docker|containerd|crio|netns/cni-)' /proc/mounts && ! pgrep -x pause")
	}
}
