package kubenode_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPathsReportFollowsTheKubeletConfiguration(t *testing.T) {
	for config, want := range map[string][]kubenode.MissingPath{
		"maxPods: 9":            {{Path: "/etc/resolv.conf", Target: "/run/gone"}},
		"resolvConf: /etc/own":  {{Path: "/etc/own"}},
		"resolvConf: /etc/link": nil,
		`resolvConf: ""`:        nil,
	} {
		_, env, _ := kubeapitest.Start(t)
		a := resource.Attributes{Mode: 0o644}
		if err := errors.Join(env.Files.Write("/var/lib/kubelet/config.yaml", a, strings.NewReader(config)),
			env.Files.Write("/etc/hosts", a, strings.NewReader("")), env.Files.Link("/etc/hosts", "/etc/link"),
			env.Files.Link("/run/gone", "/etc/resolv.conf")); err != nil {
			t.Fatal(err)
		}
		got, err := kubenode.PathsReport{}.Look(t.Context(), env)
		if err != nil || !slices.Equal(got.Missing, want) {
			t.Errorf("%s: got %+v, %v; want %+v", config, got, err, want)
		}
	}
}

func TestPathsReportFollowsTheKubeletRoot(t *testing.T) {
	_, env, _ := kubeapitest.Start(t)
	a := resource.Attributes{Mode: 0o644}
	if err := errors.Join(env.Files.Write("/var/lib/kubelet/config.yaml", a, strings.NewReader("maxPods: 9")),
		env.Files.Write(resource.KubeletFlags, a, strings.NewReader(`KUBELET_KUBEADM_ARGS="--root-dir=/var/lib/k"`)),
		env.Files.Link("/run/gone", "/var/lib/k")); err != nil {
		t.Fatal(err)
	}
	got, err := kubenode.PathsReport{}.Look(t.Context(), env)
	want := kubenode.MissingPath{Path: "/var/lib/k", Target: "/run/gone"}
	if !slices.Contains(got.Missing, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
