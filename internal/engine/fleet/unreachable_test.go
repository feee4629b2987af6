package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/event"
)

func TestFactsSeparateTheHostFromTheCauseOfItsFailure(t *testing.T) {
	refused := func(host, address, remedy string) error {
		return &ssh.Error{Host: host, Address: address, Reason: ssh.LoginRefused, Err: errors.New("no key"),
			Remedy: remedy}
	}
	for _, c := range []struct {
		err            error
		message, cause string
	}{
		{refused("m1", "10.0.0.1:22", "Add one"), "m1 (10.0.0.1:22): login refused: no key. Add one",
			"10.0.0.1:22: login refused: no key. Add one"},
		{refused("m1", "", ""), "m1: login refused: no key", "login refused: no key"},
		{refused("m1", "m1", ""), "m1: login refused: no key", "login refused: no key"},
		{refused("bastion b", "b:22", ""), "bastion b (b:22): login refused: no key",
			"bastion b (b:22): login refused: no key"},
		{fmt.Errorf("%w, twice", refused("m1", "", "")), "m1: login refused: no key, twice",
			"login refused: no key, twice"},
		{errors.New("m1: sudo failed"), "m1: sudo failed", "sudo failed"},
		{errors.New("m10: sudo failed"), "m10: sudo failed", "m10: sudo failed"},
	} {
		connect := func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) { return nil, c.err }
		f := New([]v1alpha1.Host{{Name: "m1"}}, connect, nil, nil, func(event.Event) {})
		if err := f.GatherFacts(t.Context()); err != nil {
			t.Fatal(err)
		}

		_, missing := f.Facts()
		if got := missing["m1"]; got.String() != c.message || got.Cause() != c.cause {
			t.Errorf("after the failure %q, m1 has the message %q and the cause %q; want %q and %q", c.err, got,
				got.Cause(), c.message, c.cause)
		}
	}
}
