package container_test

import (
	"context"
	"reflect"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestLogReports(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	said := "2026-11-27T10:00:00+0000 m kubelet[7]: a\n2026-11-27T10:00:01+0000 m kubelet[7]: b\n-- cursor: s=1;i=2\n"
	var asked []string
	m.SetProgram("journalctl", func(_ context.Context, c resource.Command) (resource.Output, error) {
		asked = c.Args
		if strings.Contains(strings.Join(c.Args, " "), "nothing.service") {
			return resource.Output{Code: 1, Stderr: "-- No entries --\n"}, nil
		}
		return resource.Output{Stdout: said}, nil
	})
	m.DeclareUnit("kubelet.service", true, true)
	look := func(r container.LogReport) (container.LogFound, error) {
		l, err := r.Look(t.Context(), env)
		return l, err
	}

	l, err := look(container.LogReport{Name: "kubelet.service", Lines: 5})
	if err != nil || l.Source != "unit kubelet.service" || len(l.Lines) != 2 || !strings.HasSuffix(l.Lines[1], "b") ||
		l.Cursor != "s=1;i=2" {
		t.Errorf("Look(kubelet.service) = %+v, %v; want the unit's 2 lines, ending in b, and cursor s=1;i=2", l, err)
	}
	said = ""
	l, err = look(container.LogReport{Name: "kubelet.service", Lines: 5, After: l.Cursor})
	if err != nil ||
		len(l.Lines) != 0 || l.Cursor != "s=1;i=2" ||
		!strings.Contains(strings.Join(asked, " "), "--after-cursor=s=1;i=2") {
		t.Errorf("got %+v, %v with journalctl arguments %q", l, err, asked)
	}
	_, err = look(container.LogReport{Name: "nothing.service", Lines: 5})
	if err == nil || !strings.Contains(err.Error(), "systemd has no unit nothing.service") {
		t.Error(err)
	}

	pod := func(id, name string) *cri.PodSandbox {
		source := map[string]string{"p1": "file", "p2": "api", "p4": "api"}[id]
		return &cri.PodSandbox{Id: id, Metadata: &cri.PodSandboxMetadata{Name: name, Namespace: "kube-system"},
			Annotations: map[string]string{"kubernetes.io/config.source": source}}
	}
	aContainer := func(id, pod, name string, attempt uint32, created int64, s cri.ContainerState) *cri.Container {
		return &cri.Container{Id: id, PodSandboxId: pod, Metadata: &cri.ContainerMetadata{Name: name, Attempt: attempt},
			CreatedAt: created, State: s}
	}
	m.SetRuntime(&hosttest.Runtime{
		Pods: []*cri.PodSandbox{pod("p1", "etcd-m"), pod("p2", "web"), pod("p4", "job"),
			{Id: "p3", Metadata: &cri.PodSandboxMetadata{Name: "tenant", Namespace: "default"}}},
		Containers: []*cri.Container{
			aContainer("c1", "p1", "etcd", 0, 1, cri.ContainerState_CONTAINER_EXITED), aContainer("c2", "p1", "etcd", 1,
				2, cri.ContainerState_CONTAINER_RUNNING),
			aContainer("c3", "p2", "web", 0, 3, cri.ContainerState_CONTAINER_RUNNING), aContainer("c4", "p3", "etcd", 0,
				9, cri.ContainerState_CONTAINER_RUNNING),
			aContainer("c5", "p4", "job", 7, 4, cri.ContainerState_CONTAINER_EXITED),
		},
		Ended: map[string]*cri.ContainerStatus{"c1": {LogPath: "/var/log/1"}, "c2": {LogPath: "/var/log/2"},
			"c3": {LogPath: "/var/log/3"}, "c5": {LogPath: "/var/log/5"}},
	})
	resourcetest.WriteFile(t, env, "/var/log/1", "T stderr F dies\n")
	resourcetest.WriteFile(t, env, "/var/log/5", "T stderr F crashes\n")
	resourcetest.WriteFile(t, env, "/var/log/2",
		"T stderr F one\nT stderr P tw\nT stderr F o\nT stdout F three\nT stderr F fo")
	l, err = look(container.LogReport{Name: "etcd", Lines: 2})
	if err != nil || !reflect.DeepEqual(l.Lines, []string{"two", "three"}) ||
		l.Source != "container etcd of Pod kube-system/etcd-m (running, attempt 2)" {
		t.Errorf("Look(etcd, 2 lines) = %+v, %v; want the lines two and three of the running attempt 2", l, err)
	}
	resourcetest.WriteFile(t, env, "/var/log/2",
		"T stderr F one\nT stderr P tw\nT stderr F o\nT stdout F three\nT stderr F four\nT stdout F five\n")
	l, err = look(container.LogReport{Name: "etcd", Lines: 1, After: l.Cursor})
	if err != nil || !reflect.DeepEqual(l.Lines, []string{"four", "five"}) {
		t.Errorf("after the cursor: got %+v, %v", l, err)
	}
	l, err = look(container.LogReport{Name: "etcd", Lines: 9, After: "c1 7"})
	if err != nil || len(l.Lines) != 5 {
		t.Errorf("with the cursor of an older container: got %+v, %v", l, err)
	}
	l, err = look(container.LogReport{Name: "etcd", Lines: 9, Previous: true})
	if err != nil || !reflect.DeepEqual(l.Lines, []string{"dies"}) {
		t.Errorf("previous container: got %+v, %v", l, err)
	}
	l, err = look(container.LogReport{Name: "job", Lines: 9, Previous: true})
	if err != nil || !reflect.DeepEqual(l.Lines, []string{"crashes"}) {
		t.Errorf("previous container in a crash loop: got %+v, %v", l, err)
	}
	for name, r := range map[string]struct {
		container.LogReport
		says string
	}{
		"none": {container.LogReport{Name: "none", Lines: 1}, "available containers: etcd, job, web"},
		"no previous": {container.LogReport{Name: "web", Lines: 1, Previous: true},
			"none has exited, or it was garbage-collected; the current container is running"},
		"gone":           {container.LogReport{Name: "web", Lines: 1}, "/var/log/3 does not exist"},
		"invalid cursor": {container.LogReport{Name: "etcd", Lines: 1, After: "c2 x"}, "invalid cursor"},
	} {
		if _, err := look(r.LogReport); err == nil || !strings.Contains(err.Error(), r.says) {
			t.Errorf("%s: %v", name, err)
		}
	}

	said = "x\n"
	all, err := container.LogsReport{Units: []string{"kubelet.service"}, Lines: 1}.Look(t.Context(),
		env)
	var got []string
	for _, l := range all {
		got = append(got, l.Name+": "+strings.Join(l.Lines, "|")+l.Problem)
	}
	if want := "kernel: x, kubelet.service: x, job_job: crashes, web_web: log file /var/log/3 does not exist: " +
		"logs are deleted with their containers, etcd: five, etcd.1: dies"; err != nil || strings.Join(got, ", ") != want {
		t.Errorf("the logs are %q, error %v; want %q", got, err, want)
	}
}
