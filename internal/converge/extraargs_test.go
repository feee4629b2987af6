package converge

import (
	"slices"
	"testing"
)

func TestSwitchedOff(t *testing.T) {
	c := ringCluster(t, `
apiServer:
  extraArgs: {disable-admission-plugins: "AlwaysPullImages,NodeRestriction", authorization-mode: "Node,RBAC"}
controllerManager: {extraArgs: {controllers: "*,-tokencleaner,-nodeipam"}}
etcd: {extraArgs: {feature-gates: InitialCorruptCheck=false}}
`)
	var got []string
	for _, p := range switchedOff(c) {
		if p.Blocks || p.Remedy == "" {
			t.Errorf("%+v stops somebody who means it, or says not what to do", p)
		}
		got = append(got, p.Message)
	}
	want := []string{
		"apiServer.extraArgs.disable-admission-plugins has NodeRestriction: a kubelet may change other nodes than its " +
			"own, and delete their Pods",
		"controllerManager.extraArgs.controllers has -tokencleaner: tokens that have expired stay in the API",
		"etcd.extraArgs.feature-gates has InitialCorruptCheck=false: a member of etcd whose data are damaged starts, " +
			"and answers with them",
	}
	if !slices.Equal(got, want) {
		t.Errorf("it warns of %q; want %q", got, want)
	}
}
