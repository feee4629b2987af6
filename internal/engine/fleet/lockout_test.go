package fleet

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/agent"
)

func TestRejectedSudoPasswordIsNotRepeated(t *testing.T) {
	rejected := &agent.LaunchError{Reason: agent.WrongPassword, Err: errors.New("sudo rejected the password")}
	down := errors.New("no route to host")
	for _, test := range []struct {
		name         string
		results      []error
		wantAttempts int
	}{
		{"a typo", []error{rejected, rejected, rejected}, 1},
		{"an unreachable host", []error{down, down, nil}, 3},
		{"a host that has accepted it", []error{nil, rejected, nil}, 3},
	} {
		attempts := 0
		connect := WithoutLockout(func(context.Context, v1alpha1.Host, func(string)) (io.ReadWriteCloser, error) {
			attempts++
			return nil, test.results[attempts-1]
		})

		for _, want := range test.results {
			if _, err := connect(t.Context(), v1alpha1.Host{Name: "m1"}, nil); !errors.Is(err, want) {
				t.Errorf("%s: got the error %v; want %v", test.name, err, want)
			}
		}
		if attempts != test.wantAttempts {
			t.Errorf("%s: the host was contacted %d times; want %d", test.name, attempts, test.wantAttempts)
		}
	}
}
