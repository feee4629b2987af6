package proof

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/run"
)

func noKey() error {
	return &ssh.Error{Reason: ssh.WorkstationFailed, Err: errors.New("the key is gone")}
}

func TestWorkstationFailureIsNoRegression(t *testing.T) {
	for name, c := range map[string]struct {
		after            faults
		failure, warning string
		recorded         condition.Reason
	}{
		"no key": {after: faults{allLogins: noKey()}, warning: "the key is gone"},
		"no key, and Pods break": {faults{allLogins: noKey(), start: condition.Starting}, "Starting", "the key is gone",
			condition.Starting},
		"cannot reconnect":   {after: faults{allLogins: &agent.LostError{Err: noKey()}}, failure: "workstation's keys"},
		"no way to any host": {after: faults{allLogins: errors.New("token expired")}, failure: "c1, c2 either"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			err := f.change(t, "w1", c.after)
			if got := fmt.Sprint(err); (err == nil) != (c.failure == "") || !strings.Contains(got, c.failure) ||
				strings.Contains(got, "console") || !strings.Contains(fmt.Sprint(f.warnings), c.warning) {
				t.Errorf("%s: got the error %v and the warnings %q", name, err, f.warnings)
			}
			got, pending := f.command(t, false).record.current().Pending["w1"]
			if got.Failure.Reason != c.recorded || pending != (err != nil) {
				t.Errorf("%s: the record is %s", name, f.record)
			}
		})
	}
}

func TestWorkstationFailureDoesNotEndALockout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		_ = f.change(t, "w1", faults{login: errors.New("connection reset")})
		f.faults = faults{allLogins: noKey()}
		_ = f.change(t, "w1", f.faults)
		if f.command(t, false).record.current().Pending["w1"].Failure.Reason != condition.LoginFailed {
			t.Errorf("the record is %s", f.record)
		}
	})
}

func TestHostSettingsDoNotSpreadWithoutALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{allLogins: noKey()})
		p := f.command(t, false)
		p.Begin(t.Context(), "w1", run.Change{Step: "host", Settings: []string{"file /etc/hosts.deny"}, Canary: true})
		err := p.runChecks(t, "w1")
		got, pending := p.record.current().Pending["w1"]
		if !errors.Is(err, errNotTheHost) || !pending || got.Failure.Failed() {
			t.Errorf("got the error %v and the record %s", err, f.record)
		}
	})
}
