package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle/build"
)

func newBundleBuild(f *bundleFlags) *cobra.Command {
	var o build.Options
	c := &cobra.Command{
		Use:   "build",
		Short: "Build a bundle from upstream source code",
		Long: `Compiles all node software from upstream's Go modules, pinned by digest, and downloads operating
system packages from this machine's apt sources. The components and their versions are listed in the distro
directory of Kubewright's source, a copy of which is built into this program.

It requires Debian 12 with Go, gcc, libseccomp and apt-utils, and reports anything missing before it starts. The
first build takes many minutes and about 10 GB of cache space. Unchanged components are not rebuilt, and an
interrupted build resumes. The same source, compilers and packages produce the same digests.

Later builds reuse the packages of the first build. To get the newest packages, pass --update-packages.

Optional components (calico, cri-o, docker and registry) are added with --with. Later builds of the same Kubernetes
version keep them until you pass --without.`,
		Example: `  kubewright bundle build
  kubewright bundle build --kubernetes v1.36.4
  kubewright bundle build --with calico
  kubewright bundle build --update-packages`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			o.Kubernetes = withVersionPrefix(o.Kubernetes)
			line := newStatusLine(c.ErrOrStderr())
			o.Progress = buildProgress(line)
			start := time.Now()
			result, err := build.Build(c.Context(), store, o)
			line.end()
			if err != nil {
				return err
			}
			if f.output == "json" {
				return writeJSON(c.OutOrStdout(), result)
			}
			return showBuilt(c.OutOrStdout(), result, time.Since(start), f.storeFlag())
		},
	}
	p := c.Flags()
	p.StringVar(&o.Kubernetes, "kubernetes", "", "Kubernetes version (default: the newest supported version)")
	p.StringVar(&o.Platform, "platform", runtime.GOOS+"/"+runtime.GOARCH, "platform of the nodes")
	p.StringVar(&o.Distro, "distro", defaultDistro(),
		"distro directory of Kubewright's source (default: the one in the source checkout, or else the built-in copy)")
	p.StringSliceVar(&o.With, "with", nil, "optional `components` to add: calico, cri-o, docker, registry")
	p.StringSliceVar(&o.Without, "without", nil, "optional `components` to remove")
	p.BoolVar(&o.UpdatePackages, "update-packages", false, "download the newest operating system packages")
	return c
}

// defaultDistro returns the distro directory of the source checkout that the program runs in or was built in, or "" if
// there is none.
func defaultDistro() string {
	places := []string{"distro"}
	if program, err := os.Executable(); err == nil {
		places = append(places, filepath.Join(filepath.Dir(filepath.Dir(program)), "distro"))
	}
	for _, dir := range places {
		if declared, _ := filepath.Glob(filepath.Join(dir, "v1.*.yaml")); len(declared) > 0 {
			return dir
		}
	}
	return ""
}

// showBuilt prints the build time of each rebuilt component, followed by a summary. It appends storeFlag to the
// command that it suggests.
func showBuilt(w io.Writer, r *build.Result, elapsed time.Duration, storeFlag string) error {
	built := slices.DeleteFunc(slices.Clone(r.Built), func(b build.Built) bool { return b.Unchanged })
	slices.SortFunc(built, func(a, b build.Built) int { return int(b.Elapsed - a.Elapsed) })
	if len(built) > 0 {
		t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
		fmt.Fprintln(t, "BUILT\tTIME")
		for _, b := range built {
			fmt.Fprintf(t, "%s\t%s\n", b.Name, round(b.Elapsed))
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(w, "Kubernetes %s: %d parts, %s, %d of %d components built, in %s\n"+
		"To list its contents, run: kubewright bundle show %s%s\n",
		r.Bundle.Name(), len(r.Bundle.Parts), size(r.Bundle.Size), len(built), len(r.Built), round(elapsed),
		r.Bundle.Kubernetes, storeFlag)
	return err
}

func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Second)
}

// buildProgress returns a callback that shows build progress on the status line.
func buildProgress(line *statusLine) func(build.Progress) {
	return func(p build.Progress) {
		where := fmt.Sprintf("[%*d/%d] %s: ", len(fmt.Sprint(p.Total)), p.Number, p.Total, p.Component)
		switch {
		case p.Unchanged:
			line.print(where + "unchanged")
		case p.Done:
			line.print(where + "built in " + round(p.Elapsed).String())
		default:
			start := time.Now().Add(-p.Elapsed)
			line.set(func() string {
				return fmt.Sprintf("%s%s, %s", where, p.Step, time.Since(start).Round(time.Second))
			})
		}
	}
}
