package cli

import (
	"cmp"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/scan"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui/report"
)

type scanFlags struct {
	*bundleFlags
	platform, database, failOn string
	advisories, ignored        []string
	full                       bool
}

func newBundleScan(shared *bundleFlags) *cobra.Command {
	f := &scanFlags{bundleFlags: shared}
	c := &cobra.Command{
		Use:   "scan [VERSION]",
		Short: "Find known vulnerabilities in a bundle",
		Long: `Matches the Go modules in a bundle against the Go vulnerability database. It lists the advisories for
each component's own code, counts those for its dependencies, and prints the "versions" lines for the cluster file
that fix them. Without VERSION, it scans the newest bundle in the store. It does not contact the cluster.

This command is experimental: it has not run with vuln.go.dev itself, or with upstream's binaries.

A matching version does not prove that the vulnerable code can be reached. Operating system packages, C code and
your own charts and images are not scanned, and new advisories can take days to reach the database.

It honors HTTPS_PROXY. For an air-gapped site, download https://vuln.go.dev/vulndb.zip and pass it with --db.`,
		Example: `  kubewright bundle scan
  kubewright bundle scan v1.37.3 --advisory CVE-2024-21626
  kubewright bundle scan --db vulndb.zip --fail-on patchable`,
		Args: cobra.MaximumNArgs(1),
		RunE: f.run,
	}

	platformFlag(c, &f.platform)
	p := c.Flags()
	p.StringVar(&f.database, "db", scan.DefaultDatabase, "URL, zip file or directory of the database")
	p.StringSliceVar(&f.advisories, "advisory", nil, "check only these Go, CVE or GHSA `IDs`")
	p.StringSliceVar(&f.ignored, "ignore", nil, "skip the advisories with these Go, CVE or GHSA `IDs`")
	p.BoolVar(&f.full, "full", false, "also list the advisories for dependencies and Go's library")
	p.StringVar(&f.failOn, "fail-on", "none", "findings that cause exit code 1: none, patchable or any")
	completeFlag(c, "fail-on", "none", "patchable", "any")
	return c
}

// run scans a bundle and prints the findings. They cause exit code 1 only if --fail-on selects them.
func (f *scanFlags) run(c *cobra.Command, args []string) error {
	if !slices.Contains([]string{"none", "patchable", "any"}, f.failOn) {
		return cmdline.Usagef("--fail-on %q: expected none, patchable or any", f.failOn)
	}
	version := cmp.Or(args...) // empty without an argument, which selects the newest bundle
	contents, err := f.readInventory(c, version, f.platform)
	if err != nil {
		return err
	}

	line := report.NewStatusLine(c.ErrOrStderr())
	line.Set(func() string { return "loading the vulnerability database" })
	db, err := scan.Load(c.Context(), f.database)
	line.End()
	if err != nil {
		return err
	}
	if err := db.Select(f.advisories); err != nil {
		return err
	}

	db.Ignore(f.ignored)
	result := db.Scan(contents)
	if err := f.print(c.OutOrStdout(), result, contents.Bundle); err != nil {
		return err
	}
	patchable := result.Fixes.ChangeClusterFile() // newer versions in the cluster file would fix a finding
	if (f.failOn == "any" && result.HasFindings()) || (f.failOn == "patchable" && patchable) {
		return cmdline.ExitError{Code: exitFailed}
	}
	return nil
}

func (f *scanFlags) print(out io.Writer, result *scan.Result, b *bundle.Bundle) error {
	if f.output == "json" {
		return report.JSON(out, result)
	}
	// The command must not repeat versions that the user is about to change in the cluster file.
	request := bundle.Request{Platform: b.Platform, Store: b.Request().Store, Build: !b.Pulled()}
	if result.Fixes.KubernetesVersion == "" {
		request.Kubernetes = b.Kubernetes
	}
	return report.Fitted(out, report.Vulnerabilities, report.Scan{Result: result, Now: time.Now(),
		Full: f.full || len(f.advisories) > 0, Command: request.Command() + " --file cluster.yaml"})(out)
}
