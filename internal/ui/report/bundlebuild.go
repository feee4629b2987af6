package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull"
	"github.com/kubewright/kubewright/internal/ui"
)

const pullCommand = "kubewright bundle pull"

// Built prints the build time of each rebuilt component, followed by a summary. It appends storeFlag to the
// command that it suggests.
func Built(w io.Writer, r *build.Result, elapsed time.Duration, storeFlag string) error {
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

	showUntested(w, r.Bundle)
	showMissingRepository(w, r.Bundle)
	_, err := fmt.Fprintf(w, "Kubernetes %s: %d parts, %s, %d of %d components built, in %s\n"+
		"To list its contents, run: kubewright bundle show %s%s\n",
		r.Bundle.Name(), len(r.Bundle.Parts), ui.Bytes(r.Bundle.Size), len(built), len(r.Built), round(elapsed),
		r.Bundle.Kubernetes, storeFlag)
	return err
}

// showMissingRepository prints a note if a bundle has host images from Debian packages, but no package repository.
func showMissingRepository(w io.Writer, b *bundle.Bundle) {
	_, hasImages := b.Image(bundle.HostImagePrefix + "tools")
	if hasImages && !slices.ContainsFunc(b.Parts, func(p bundle.Part) bool { return p.Kind == bundle.Packages }) {
		fmt.Fprint(w, "\nThis bundle has no package repository. If you use hostPreparation.packages, set\n"+
			"hostPreparation.packageManagers.apt.source to host or a URL. To add the repository, run this command\n"+
			"with --update-packages on Debian with apt-utils, without --mirror debian or --debian-keyring.\n")
	}
}

func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Second)
}

// BuildProgress returns a callback that shows build progress on the status line.
func BuildProgress(line *StatusLine) func(build.Progress) {
	return func(p build.Progress) {
		where := fmt.Sprintf("[%*d/%d] %s: ", len(fmt.Sprint(p.Total)), p.Number, p.Total, p.Component)
		switch {
		case p.Unchanged:
			line.print(where + "unchanged")
		case p.Done:
			line.print(where + "built in " + round(p.Elapsed).String())
		default:
			start := time.Now().Add(-p.Elapsed)
			line.Set(func() string {
				return fmt.Sprintf("%s%s, %s", where, p.Step, time.Since(start).Round(time.Second))
			})
		}
	}
}

// Pulled prints how the parts of a pulled bundle were verified, followed by a summary.
func Pulled(w io.Writer, r *pull.Result, elapsed time.Duration) error {
	showVerified(w, r.Bundle)
	showUntested(w, r.Bundle)
	showMissingRepository(w, r.Bundle)
	if r.Replaced != "" {
		fmt.Fprintf(w, "\nReplaced bundle %.19s. Run \"kubewright plan\" to see what\n"+
			"this restarts in a running cluster.\n", r.Replaced)
	}
	showNewerPatch(w, r)
	_, err := fmt.Fprintf(w, "\nKubernetes %s: %d parts, %s, %s downloaded, in %s\n", r.Bundle.Name(),
		len(r.Bundle.Parts), ui.Bytes(r.Bundle.Size), ui.Bytes(r.Downloaded), round(elapsed))
	return err
}

// showNewerPatch prints the command that pulls a newer Kubernetes patch, with the same components and platform.
func showNewerPatch(w io.Writer, r *pull.Result) {
	request := r.Bundle.Request()
	request.Kubernetes = r.NewerPatch
	request.With = r.Bundle.Optional
	request.Build = false
	// A component that cannot be pulled turns the command into a build, which refuses this patch.
	if r.NewerPatch == "" || !strings.HasPrefix(request.Command(), pullCommand) {
		return
	}
	fmt.Fprintf(w, "\nUpstream has a newer patch, Kubernetes %s, which Kubewright has not been tested with.\n"+
		"To use it, set \"kubernetesVersion: %[1]s\" in the cluster file, and run, with any mirrors:\n  %s\n",
		r.NewerPatch, request.Command())
}

// PullProgress returns a callback that shows download progress on the status line.
func PullProgress(line *StatusLine) func(pull.Status) {
	return func(s pull.Status) {
		if s.Finished == "" {
			line.print("Pulling Kubernetes " + s.Bundle)
		} else {
			line.print(fmt.Sprintf("[%2d/%d] %s", s.Done, s.Total, s.Finished))
		}
		line.Set(func() string { return "downloaded " + ui.Bytes(s.Received()) })
	}
}
