package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/operation"
)

func TestUnknownNode(t *testing.T) {
	many := &operation.UnknownNodeError{Name: "m9"}
	for i := range 30 {
		many.Known = append(many.Known, fmt.Sprintf("w%02d", i))
	}

	for want, err := range map[string]error{
		"the cluster has no node m9; existing nodes: m1, m2": &operation.UnknownNodeError{Name: "m9",
			Known: []string{"m1", "m2"}},
		"the cluster has no node m9; the cluster has no nodes yet": &operation.UnknownNodeError{Name: "m9"},
		"w18, w19, 10 more": many,
	} {
		if got := unknownNode(fmt.Errorf("m1: %w", err)); exitCode(got) != exitUsage ||
			!strings.HasSuffix(got.Error(), want) {
			t.Errorf("%v, exit code %d", got, exitCode(got))
		}
	}

	if err := unknownNode(engine.ErrDeclined); err != engine.ErrDeclined || unknownNode(nil) != nil {
		t.Errorf("an unrelated error was changed to %v", err)
	}
}

func TestNodeUsage(t *testing.T) {
	for args, want := range map[string]string{
		"node drain": "accepts 1 arg", "node drain a --timeout 0s": "expected at least 1s",
		"node drain a b": "accepts 1 arg", "node cordon": "accepts 1 arg", "node list a": "unknown command",
		"join-command --ttl 1s":                        "expected at least 1m",
		"node drain a --yes --file there-is-none.yaml": "there-is-none.yaml",
	} {
		root := newRoot(dependencies{})
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
