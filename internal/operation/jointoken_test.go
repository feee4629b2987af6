package operation_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// tokenOperation creates the join token, and then calls then.
type tokenOperation struct {
	api  kubeapi.API
	then func() error
}

func (tokenOperation) Needs() engine.Needs { return engine.Needs{} }

func (o tokenOperation) Next(engine.Snapshot) (engine.Round, error) {
	step := plan.Step{StepID: plan.StepID{Host: "c1", Name: "join"},
		Resources: []resource.Resource{kubeapi.BootstrapToken{API: o.api}}}
	return engine.Round{Steps: []plan.Step{step}, Then: callback(o.then)}, nil
}

// callback is an operation without steps.
type callback func() error

func (callback) Needs() engine.Needs { return engine.Needs{} }

func (c callback) Next(engine.Snapshot) (engine.Round, error) { return engine.Round{}, c() }

// tokens returns the names of the Secrets that hold bootstrap tokens.
func (c *singleHost) tokens() []string {
	var names []string
	for _, object := range c.api.Objects() {
		if strings.HasPrefix(object.GetName(), "bootstrap-token-") {
			names = append(names, object.GetName())
		}
	}
	return names
}

// runWithToken runs a tokenOperation.
func (c *singleHost) runWithToken(ctx context.Context, t *testing.T, then func() error) error {
	t.Helper()
	if err := c.Lock(ctx); err != nil {
		t.Fatal(err)
	}
	op := tokenOperation{api: kubeapi.API{Servers: []string{c.api.Address}}, then: then}
	_, err := c.Run(ctx, op, engine.Hooks{})
	return err
}

func TestRunDeletesOnlyItsOwnJoinToken(t *testing.T) {
	for _, outcome := range []string{"success", "failure", "interrupt"} {
		t.Run(outcome, func(t *testing.T) {
			c := newSingleHost(t)
			if _, err := operation.Join(t.Context(), c.Session, time.Hour); err != nil {
				t.Fatal(err)
			}
			forKubeadm := c.tokens()

			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var during []string
			err := c.runWithToken(ctx, t, func() error {
				during = c.tokens()
				switch outcome {
				case "failure":
					return errors.New("a later stage fails")
				case "interrupt":
					interrupt()
					host, err := c.Host(t.Context(), "c1")
					if err != nil {
						t.Fatal(err)
					}
					host.Finish()
					return engine.ErrInterrupted
				}
				return nil
			})

			if (err == nil) != (outcome == "success") {
				t.Errorf("Run() = %v; want a %s", err, outcome)
			}
			if after := c.tokens(); len(during) != 2 || !slices.Equal(after, forKubeadm) {
				t.Errorf("the tokens are %q during the run and %q after it; want two, and then %q", during, after,
					forKubeadm)
			}
		})
	}
}

func TestRunNamesAJoinTokenThatItCannotDelete(t *testing.T) {
	c := newSingleHost(t)
	c.api.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodDelete {
			return &kubetest.Failure{Code: http.StatusForbidden}
		}
		return nil
	})
	if err := c.runWithToken(t.Context(), t, func() error { return nil }); err != nil {
		t.Fatal(err)
	}

	left := c.tokens()
	warnings := strings.Join(c.eventTexts(event.Warning), "\n")
	if len(left) != 1 || !strings.Contains(warnings, "delete secret "+left[0]) {
		t.Errorf("the tokens %q are left, with the warnings %q; want one token, and the command that deletes it", left,
			warnings)
	}
}
