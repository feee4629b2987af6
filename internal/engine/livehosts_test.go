package engine

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

func TestLiveHostRemedyFitsTheCause(t *testing.T) {
	const namesPod = `Pod git/ssh takes its SSH port 22. Check it with "kubectl -n git describe pod ssh", and give ` +
		"it another port"
	pod := new(kube.PodRef("git", "ssh"))
	for _, c := range []struct {
		reason   ssh.Reason
		portUser *kube.Ref
		want     string
	}{
		{ssh.Unreachable, pod, namesPod},
		{ssh.HostKeyChanged, pod, namesPod},
		{ssh.Unreachable, nil, `has taken port 22; "kubectl describe node m1" lists the Pods`},
		{ssh.LoginRefused, nil, "The client's advice"},
		{ssh.WorkstationFailed, pod, "The client's advice"},
	} {
		cause := facts.Unreachable{Reason: string(c.reason), Remedy: "The client's advice"}
		got := liveHostRemedy("m1", 22, cause, kubenode.LiveNode{PortUser: c.portUser})
		if !strings.HasPrefix(got, "The host is alive") || !strings.HasSuffix(got, c.want) {
			t.Errorf("liveHostRemedy(%q, %v) = %q; want a live host, and %q", c.reason, c.portUser, got, c.want)
		}
	}
}
