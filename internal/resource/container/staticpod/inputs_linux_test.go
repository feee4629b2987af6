package staticpod_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const containerID = "c0ffee-container"

// inContainer is the real file system, in which one process appears to run in a container with its own root directory.
type inContainer struct {
	resource.Files
	process resource.Process
	root    string
}

func (f inContainer) path(name string) string {
	return strings.Replace(name, f.process.Path("root"), f.root, 1)
}

func (f inContainer) Stat(name string) (resource.Info, error) { return f.Files.Stat(f.path(name)) }

func (f inContainer) Open(name string) (io.ReadCloser, error) {
	if name == f.process.Path("cgroup") {
		return io.NopCloser(strings.NewReader("0::/kubepods.slice/cri-containerd-" + containerID + ".scope\n")), nil
	}
	return f.Files.Open(f.path(name))
}

// startPod starts a real process as the container of a Pod named "server", with the given files open. The container is
// as old as age, and sees the directory root as its root.
func startPod(t *testing.T, age time.Duration, root string, open ...*os.File) (*exec.Cmd, *resource.Env) {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.ExtraFiles = open
	succeed(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	m := hosttest.New("m1", nil)
	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{{Id: "p", Metadata: &cri.PodSandboxMetadata{Name: "server-m1"},
			Labels:      map[string]string{"io.kubernetes.pod.namespace": "kube-system", "k8s-app": "kube-dns"},
			Annotations: map[string]string{"kubernetes.io/config.source": "file", resource.ManifestAnnotation: "d"}}},
		Containers: []*cri.Container{{Id: containerID, PodSandboxId: "p", State: cri.ContainerState_CONTAINER_RUNNING,
			CreatedAt: time.Now().Add(-age).UnixNano()}},
	})

	local, err := files.NewLocal("/")
	succeed(t, err)
	env := m.Env(nil)
	env.Files = inContainer{local, resource.Process(cmd.Process.Pid), root}
	return cmd, env
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeAll(t *testing.T, name, content string) {
	t.Helper()
	succeed(t, os.MkdirAll(filepath.Dir(name), 0o700))
	succeed(t, os.WriteFile(name, []byte(content), 0o600))
}

// restartReason returns the reason for the restart that a resource wants, or "" if it wants none.
func restartReason(t *testing.T, r resource.Resource, env *resource.Env) string {
	t.Helper()
	o, err := r.Observe(t.Context(), env)
	succeed(t, err)
	changes := r.Diff(o)
	if len(changes) == 0 {
		return ""
	}
	if !changes[0].Disturbs {
		t.Errorf("the change %s is not marked as disruptive", changes[0])
	}
	return changes[0].Why
}

func TestLostAuditLog(t *testing.T) {
	for name, c := range map[string]struct {
		open   string
		flag   int
		change string
		lost   bool
	}{
		"written":                    {"audit.log", os.O_WRONLY, "true", false},
		"truncated":                  {"audit.log", os.O_WRONLY, ": >audit.log", false},
		"deleted":                    {"audit.log", os.O_WRONLY, "rm audit.log", true},
		"deleted and created again":  {"audit.log", os.O_WRONLY, "rm audit.log; touch audit.log", true},
		"renamed":                    {"audit.log", os.O_WRONLY, "mv audit.log old; touch audit.log", true},
		"rotating: reads a backup":   {"audit-2026.log", os.O_RDONLY, "true", false},
		"rotating: writes a package": {"audit-2026.log.gz", os.O_WRONLY, "true", false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			f, err := os.OpenFile(filepath.Join(dir, c.open), c.flag|os.O_CREATE, 0o600)
			succeed(t, err)
			_, env := startPod(t, 0, "", f)
			succeed(t, f.Close())
			change := exec.Command("sh", "-c", c.change)
			change.Dir = dir
			succeed(t, change.Run())

			r := staticpod.Inputs{Name: "server", Digest: "d", Mounts: []string{dir}, AuditLog: dir + "/audit.log"}
			if why := restartReason(t, r, env); (why != "") != c.lost {
				t.Errorf("the reason is %q; want one: %t", why, c.lost)
			}
			r.Digest = "new"
			if restartReason(t, r, env) != "" {
				t.Error("a Pod whose manifest changes is restarted twice")
			}
		})
	}
}

func TestStalePodInputs(t *testing.T) {
	host := t.TempDir()
	root := t.TempDir()
	for name, inside := range map[string]string{"/same": "a", "/replaced": "old", "/dir/file": "a"} {
		writeAll(t, host+name, "a")
		writeAll(t, root+host+name, inside)
	}

	_, young := startPod(t, -time.Second, root)
	_, old := startPod(t, 10*time.Second, root)
	for _, c := range []struct {
		env  *resource.Env
		r    staticpod.Inputs
		want string
	}{
		{old, staticpod.Inputs{Mounts: []string{host + "/same"}}, ""},
		{old, staticpod.Inputs{Mounts: []string{host + "/replaced"}}, "/replaced was replaced after it started"},
		{old, staticpod.Inputs{Mounts: []string{host + "/dir"}}, "/dir was replaced after it started"},
		{old, staticpod.Inputs{HostFiles: []string{host + "/same"}}, "/same changed after it started"},
		{young, staticpod.Inputs{HostFiles: []string{host + "/same"}}, ""},
	} {
		c.r.Name = "server"
		c.r.Digest = "d"
		if got := strings.TrimPrefix(restartReason(t, c.r, c.env), host); got != c.want {
			t.Errorf("%+v: the reason is %q; want %q", c.r, got, c.want)
		}
	}
}

func TestInputsOmitEtcdDataAndStandardOutput(t *testing.T) {
	r := staticpod.InputsOf(corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{
		Command:      []string{"etcd", "--data-dir=/var/lib/etcd", "--audit-log-path=-"},
		VolumeMounts: []corev1.VolumeMount{{MountPath: "/var/lib/etcd"}, {MountPath: "/etc/kubernetes/pki/etcd"}},
	}}}})
	if r.AuditLog != "" || !slices.Equal(r.Mounts, []string{"/etc/kubernetes/pki/etcd"}) {
		t.Errorf("the inputs are %+v", r)
	}
}

func TestOnlyHungPodsAreRestarted(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/silent" {
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()

	for name, c := range map[string]struct {
		age           time.Duration
		path          string
		suspend, want bool
	}{
		"without a quorum": {time.Hour, "/", false, false},
		"slow to start":    {4 * time.Minute, "/silent", false, false},
		"silent":           {time.Hour, "/silent", false, true},
		"suspended":        {time.Second, "/", true, true},
	} {
		cmd, env := startPod(t, c.age, "")
		if c.suspend {
			succeed(t, cmd.Process.Signal(syscall.SIGSTOP))
			_, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
			succeed(t, err)
		}

		r := staticpod.HungPodRestarted{Name: "server", URL: server.URL + c.path}
		if got := restartReason(t, r, env) != ""; got != c.want {
			t.Errorf("%s: restarted is %t", name, got)
		}
		p := staticpod.Runs{Name: "server", Digest: "d"}
		why, err := p.Check(t.Context(), env)
		if _, restarts := p.Escalation(why).Fix.(staticpod.HungPodRestarted); err != nil || restarts != c.suspend {
			t.Errorf("%s: the probe reports %q, %v, and its restart is %t", name, why, err, restarts)
		}
	}
}

func TestResolverCopies(t *testing.T) {
	const inherits, a, b = "forward . /etc/resolv.conf", "nameserver 192.0.2.1\n", "nameserver 192.0.2.2\n"
	for name, c := range map[string]struct {
		corefile, host string
		stale          bool
	}{
		"unchanged":              {inherits, "search a\n" + a, false},
		"one more server":        {inherits, a + b, false},
		"another server":         {inherits, b, true},
		"no server":              {inherits, "", false},
		"a loopback server":      {inherits, "nameserver 127.0.0.53\n", false},
		"the file is not in use": {"forward . 192.0.2.9", b, false},
	} {
		root := t.TempDir()
		writeAll(t, root+"/etc/coredns/Corefile", c.corefile)
		writeAll(t, root+"/etc/resolv.conf", a)
		writeAll(t, root+"/host", c.host)
		_, env := startPod(t, 0, root)
		if why := restartReason(t, container.ResolverCopies{Path: root + "/host"}, env); (why != "") != c.stale {
			t.Errorf("%s: the reason is %q", name, why)
		}
	}
}
