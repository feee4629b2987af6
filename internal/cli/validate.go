package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/patch"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/kustomize"
	"github.com/kubewright/kubewright/internal/config/appcheck"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// validateFlags holds the flags of "kubewright validate".
type validateFlags struct {
	output    string
	printFile bool
}

func newValidate() *cobra.Command {
	f := &validateFlags{}
	c := &cobra.Command{
		Use:   "validate [FILE]",
		Short: "Check a cluster file for errors",
		Long: `Validates the cluster file (default cluster.yaml) and reports the errors in it, each with its line,
column, reason and expected value. These include values that are known to be wrong, and dangerous settings that are
not listed in acceptRisks. It also warns about missing files and programs, and about unusual settings.
It reads the local files of manifests and charts, and reports the first error in each entry. It
connects to no host. Exits with 2 if there are errors, and with 0 if there are only warnings.

It reads no password, decrypts nothing, and does not check the size or content of other files. "kubewright plan"
does all of that before it connects.

With --print, it prints the file with included files merged, defaults filled in, and ranges expanded to one entry
for each host. With --output json, that result is in the field "cluster".`,
		Example: "  kubewright validate\n  kubewright validate prod.yaml --output json\n" +
			"  kubewright validate --print\n  generate | kubewright validate -",
		Args: cobra.MaximumNArgs(1),
		RunE: f.run,
	}

	c.Flags().StringVarP(&f.output, "output", "o", "text", "output format: text or json")
	c.Flags().BoolVar(&f.printFile, "print", false, "print the file with defaults filled in and ranges expanded")
	return c
}

// run validates the cluster file, and prints its problems and warnings as text or JSON.
func (f *validateFlags) run(c *cobra.Command, args []string) error {
	if err := cmdline.CheckOutput(f.output); err != nil {
		return err
	}

	var spec *v1alpha1.Cluster
	var warnings []v1alpha1.Problem
	in, err := readInput(c, args, clusterFileOnly)
	if err == nil { // Reading can find problems too, which are reported like the others.
		spec, warnings, err = validateInput(in)
	}

	// An InvalidError lists the problems in the file, which are the command's result. Any other error ends it.
	var invalid v1alpha1.InvalidError
	if err != nil && !errors.As(err, &invalid) {
		return err
	}
	if f.output == "json" {
		return f.printAsJSON(c, in.name, spec, invalid.Problems, warnings)
	}

	warn(c, warnings)
	if err != nil {
		return err
	}
	return f.printAsText(c, in.name, spec)
}

// validateInput parses a cluster file. If the file itself is valid, it also checks its manifests, charts and versions.
func validateInput(in input) (*v1alpha1.Cluster, []v1alpha1.Problem, error) {
	spec, warnings, err := v1alpha1.Validate(workstation{in.dir}, in.name, in.content)
	if err != nil {
		return spec, warnings, err
	}
	applicationWarnings, err := checkApplications(in, spec)
	return spec, slices.Concat(warnings, applicationWarnings, versionWarnings(in, spec)), err
}

// printAsJSON prints the problems and warnings. If there are problems, the command exits with 2 and no further message.
func (f *validateFlags) printAsJSON(c *cobra.Command, file string, spec *v1alpha1.Cluster,
	problems, warnings []v1alpha1.Problem) error {
	// Print empty lists as [], not as null.
	if problems == nil {
		problems = []v1alpha1.Problem{}
	}
	if warnings == nil {
		warnings = []v1alpha1.Problem{}
	}

	result := map[string]any{"file": file, "problems": problems, "warnings": warnings}
	if f.printFile {
		result["cluster"] = spec
	}
	if err := report.JSON(c.OutOrStdout(), result); err != nil {
		return err
	}
	if len(problems) > 0 {
		return cmdline.ExitError{Code: exitUsage}
	}
	return nil
}

// printAsText prints a summary of a valid cluster file, or the whole file with --print.
func (f *validateFlags) printAsText(c *cobra.Command, file string, spec *v1alpha1.Cluster) (err error) {
	text := fmt.Sprintf("%s: cluster %s, %s\n", file, spec.Name, words.Count(len(spec.Hosts), "host"))
	if f.printFile {
		text, err = draft.Complete(spec)
		if err != nil {
			return err
		}
		if filterOf(c).Text(text) != text { // applying the placeholder would replace the real secret
			text = "# Secrets are not shown. Do not apply this text.\n" + text
		}
	}
	_, err = fmt.Fprint(c.OutOrStdout(), text)
	return err
}

// checkApplications returns a v1alpha1.InvalidError if the local files of a manifest or chart are missing or invalid.
func checkApplications(in input, spec *v1alpha1.Cluster) (warnings []v1alpha1.Problem, err error) {
	r := appcheck.Check(cluster.CheckApplications(spec, in.dir, kustomize.Build), spec.KubernetesVersion)
	if len(r.Warnings) > 0 {
		warnings = v1alpha1.Locate(in.name, in.content, r.Warnings)
	}
	if len(r.Errors) > 0 {
		err = v1alpha1.InvalidError{Problems: v1alpha1.Locate(in.name, in.content, r.Errors)}
	}
	return warnings, err
}

// versionWarnings returns a warning for each component version under "versions" in the cluster file that fits no
// supported release of the cluster's Kubernetes minor version. A version fits a release if it is the version that the
// release has, or a newer patch of it. A plan checks the versions against the bundle instead.
func versionWarnings(in input, spec *v1alpha1.Cluster) []v1alpha1.Problem {
	chosen := spec.Versions.ByComponent()
	minor := semver.MajorMinor(spec.KubernetesVersion)
	if len(chosen) == 0 {
		return nil
	}

	releases, _ := build.Releases(defaultDistro()) // an unreadable distro is reported by the bundle commands
	releases = slices.DeleteFunc(releases, func(r build.Release) bool {
		return minor != "" && semver.MajorMinor(r.Kubernetes) != minor
	})
	errorsByField := map[string]error{}
	for name, version := range chosen {
		fits := func(r build.Release) bool {
			return version == r.Components[name].Version || patch.IsNewer(version, r.Components[name].Version)
		}
		if len(releases) > 0 && !slices.ContainsFunc(releases, fits) {
			errorsByField["versions."+name] = fmt.Errorf(
				"%s is not a newer patch of %s, which comes with Kubernetes %s",
				version, releases[0].Components[name].Version, releases[0].Kubernetes)
		}
	}
	return v1alpha1.Locate(in.name, in.content, errorsByField)
}

// isOutsideRollout reports whether a warning is about other settings than those of rollouts, which reboots also use.
func isOutsideRollout(warning v1alpha1.Problem) bool {
	return !strings.Contains(warning.Field, "rollout.")
}

// plannedField matches the paths of mirrors and package lists.
var plannedField = regexp.MustCompile(`^registries\[\d+\]\.mirrors\[|^hostPreparation\.(.+\.)?packages$`)

// planRepeats reports whether a plan has its own finding for a warning about the cluster file. The plan's finding is
// more exact, because it is based on the hosts and the bundle.
func planRepeats(warning v1alpha1.Problem) bool { return plannedField.MatchString(warning.Field) }

// warn prints cluster file warnings to standard error, each once, even if the command reads the file again.
func warn(c *cobra.Command, warnings []v1alpha1.Problem) {
	log := warningsOf(c)
	earlier := log.all()
	for _, w := range warnings {
		if message := fmt.Sprint(w); !slices.Contains(earlier, plan.Finding{Message: message}) {
			log.warn(message)
		}
	}
}
