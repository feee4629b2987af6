package cli

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/operation/namedfiles"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// backgroundOpener opens sessions that print nothing and never prompt. It is safe for concurrent use.
type backgroundOpener struct {
	// deps.connect holds the command's login.
	deps  dependencies
	store string
	// first is the cluster file as the command read it at its start.
	first input
}

// sources returns the sources of the dashboard. Each opens a session as the command with the same subject does.
func (o backgroundOpener) sources(clusterName, runsDir string) overview.Sources {
	return overview.Sources{
		Cluster: clusterName, RunsDir: runsDir,
		File: func() ([]byte, error) {
			in, err := o.readInput(silentCommand(context.Background()))
			return in.content, err
		},
		Connect: func(ctx context.Context) (*engine.Session, func(), error) {
			session, err := o.open(silentCommand(ctx), clusterFlags{})
			if err != nil {
				return nil, nil, err
			}
			return session.Session, session.Close, nil
		},
		NamedFiles: o.namedFiles,
		Backups:    o.backups,
		History:    o.history,
		Plan:       o.plan,
	}
}

func (o backgroundOpener) namedFiles() (string, error) {
	in, err := o.readInput(silentCommand(context.Background()))
	if err != nil {
		return "", err
	}
	spec, err := v1alpha1.Parse(in.name, in.content)
	if err != nil {
		return "", err
	}
	return namedfiles.Stamp(spec, in.dir), nil
}

func (o backgroundOpener) backups(ctx context.Context) (overview.Backups, error) {
	session, err := o.open(silentCommand(ctx), clusterFlags{onlyControlPlanes: true, skipsForeign: true,
		withCopyHolders: true, inputs: cluster.Selection{Optional: cluster.StoreKeys}})
	if err != nil {
		return overview.Backups{}, err
	}
	defer session.Close()
	return overview.ReadBackups(ctx, session.Session)
}

func (o backgroundOpener) history(ctx context.Context) (overview.History, error) {
	c := silentCommand(ctx)
	session, err := o.open(c, clusterFlags{onlyControlPlanes: true})
	if err != nil {
		return overview.History{}, err
	}
	defer session.Close()

	stored, err := readHistory(c, session)
	if err != nil {
		return overview.History{}, err
	}
	h := overview.History{Revisions: overview.CompareRevisions(ctx, stored)}
	for _, w := range warningsOf(c).all() {
		h.Warnings = append(h.Warnings, w.Message)
	}
	return h, nil
}

// plan compares the cluster with its file. Unlike "kubewright plan", it downloads no charts.
func (o backgroundOpener) plan(ctx context.Context) (overview.Plan, error) {
	session, err := o.open(silentCommand(ctx), clusterFlags{store: o.store, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}})
	if err != nil {
		return overview.Plan{}, err
	}
	defer session.Close()

	p, err := session.Plan(ctx, session.apply)
	if err != nil {
		return overview.Plan{}, err
	}
	var text strings.Builder
	err = report.PlanText(&text, p)
	return overview.SummarizePlan(p, text.String()), err
}

// open opens a session with the current cluster file.
func (o backgroundOpener) open(c *cobra.Command, f clusterFlags) (*clusterSession, error) {
	in, err := o.readInput(c)
	if err != nil {
		return nil, err
	}
	f.deps = o.deps
	return f.open(c, in, "dashboard")
}

func (o backgroundOpener) readInput(c *cobra.Command) (input, error) {
	if o.first.name == "-" { // standard input can be read only once
		return o.first, nil
	}
	return readInput(c, []string{o.first.name}, clusterFileOnly)
}

// silentCommand returns a command without input, whose output is discarded. It has its own list of warnings.
func silentCommand(ctx context.Context) *cobra.Command {
	c := &cobra.Command{}
	c.SetContext(context.WithValue(ctx, warningLogKey{}, &warningLog{stderr: io.Discard}))
	c.SetIn(strings.NewReader(""))
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	return c
}
