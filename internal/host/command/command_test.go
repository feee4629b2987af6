package command

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

// recording returns the real commands with their work replaced: each appends its command line to ran, and returns err.
func recording(ran *[]string, err error) []command {
	all := commands()
	for i, c := range all {
		all[i].run = func(_ context.Context, operands []string) error {
			*ran = append(*ran, strings.Join(slices.Concat(c.name, operands), " "))
			return err
		}
	}
	return all
}

// Unit files on hosts contain these command lines.
func TestReleasedCommandLines(t *testing.T) {
	for _, line := range []string{
		"agent 0123456789abcdef01234567", "host-backup take", "host-backup test", "host-renewal run",
		"host-renewal sign", "host-registry serve /etc/settings.json", "host-registry collect /etc/settings.json",
		"host-metrics serve 127.0.0.1:10276 backups,certificates", "host-vxlan follow /usr/sbin/nft",
	} {
		var ran []string
		var output strings.Builder
		args := strings.Fields(line)
		code := dispatch(t.Context(), recording(&ran, nil), args, &output, &output)
		if code != 0 || !slices.Equal(ran, []string{line}) || output.Len() > 0 {
			t.Errorf("%s: exit code %d, ran %q, printed %q", line, code, ran, &output)
		}
		if !Handles(append([]string{"kubewright"}, args...)) {
			t.Errorf("%s is left to the workstation's commands", line)
		}
	}
}

func TestHandles(t *testing.T) {
	for line, want := range map[string]bool{
		"/opt/cni/bin/flannel": true, "/kubewright-approver --help": true, "/kubewright-policy": true,
		"kubewright host-backup": true,
		"kubewright":             false, "kubewright backup test": false, "kubewright logs agent": false,
	} {
		if got := Handles(strings.Fields(line)); got != want {
			t.Errorf("Handles(%s) = %t", line, got)
		}
	}
}

func TestUsage(t *testing.T) {
	for line, want := range map[string]int{
		"": exitUsage, "apply": exitUsage, "agent": exitUsage, "agent a b": exitUsage, "agent --token": exitUsage,
		"host-backup take now": exitUsage, "host-registry serve": exitUsage, "host-backup taek": exitUsage,
		"host-backup": 0, "host-backup take --help": 0, "agent -h": 0,
	} {
		var ran []string
		var output strings.Builder
		code := dispatch(t.Context(), recording(&ran, nil), strings.Fields(line), &output, &output)
		if code != want || len(ran) > 0 || !strings.Contains(output.String(), "Usage: ") {
			t.Errorf("%q: exit code %d, want %d; ran %q, printed %q", line, code, want, ran, &output)
		}
	}
}

func TestFailure(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx    context.Context
		err    error
		code   int
		stderr string
	}{
		{t.Context(), errors.New("no quorum"), exitFailed, "Error: no quorum\n"},
		{interrupted, context.Canceled, exitSignal, "Error: context canceled\n"},
		{interrupted, nil, 0, ""}, // a service that systemd stops
	} {
		var stdout, stderr strings.Builder
		code := dispatch(c.ctx, recording(new([]string), c.err), []string{"host-backup", "take"}, &stdout, &stderr)
		if code != c.code || stderr.String() != c.stderr || stdout.Len() > 0 {
			t.Errorf("%v: exit code %d, want %d; printed %q and %q", c.err, code, c.code, &stdout, &stderr)
		}
	}
}
