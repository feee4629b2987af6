package hostprep

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// checkFapolicyd reports the rules that fapolicyd lacks. It blocks only a new host, and --allow overrides that, because
// other rules or the trust database may allow the same files.
func checkFapolicyd(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	rules := missingFapolicydRules(c, h, f.Services.Fapolicyd)
	if len(rules) == 0 {
		return nil
	}
	finding := plan.Finding{Message: "fapolicyd is enabled, and has no rules that allow the cluster's binaries",
		Remedy: "Add these lines to /etc/fapolicyd/rules.d/05-kubewright.rules, before any deny rule: \"" +
			strings.Join(rules, `", "`) + "\". Then run \"fagenrules && systemctl try-restart fapolicyd\""}
	if f.Identity.Cluster == "" { // a new host
		finding.Reason = condition.Fapolicyd
		finding.Severity = plan.Error
		finding.Loss = "if fapolicyd denies a binary, the host is left partly installed"
	}
	return []plan.Finding{finding}
}

// missingFapolicydRules returns the fapolicyd rules that a host lacks: one for each directory from which the cluster or
// its containers run binaries, and one for the programs of host images.
func missingFapolicydRules(c *cluster.Cluster, h v1alpha1.Host, f facts.Fapolicyd) []string {
	if !f.Enforcing {
		return nil
	}

	covers := func(prefixes []string, dir string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(dir, prefix) })
	}
	dirs := append(facts.ProgramDirs(), resource.Dir)
	if r := c.RuntimeOf(h); c.HasKubelet(h) {
		dirs = append(dirs, c.KubeletOf(h).Root(), r.Root)
		if r.Name != v1alpha1.CRIO {
			dirs = append(dirs, "/run/containerd") // the root file systems of containers
		}
	}

	var rules []string
	for _, dir := range dirs {
		if !covers(f.Objects, dir+"/") {
			rules = append(rules, "allow perm=any all : dir="+dir+"/")
		}
	}

	// The launchers of host images call the dynamic loader directly. The default rules deny such a process every file.
	const images = "/opt/kubewright/"
	if !covers(f.Subjects, images) {
		rules = append(rules, "allow perm=any dir="+images+" : all")
	}
	return rules
}

// checkFIPS warns about a new host in FIPS mode. Once the host has joined, the finding is only a note.
func checkFIPS(f facts.Host) []plan.Finding {
	if !f.FIPS {
		return nil
	}
	finding := plan.Finding{Message: "the host is in FIPS mode, but the cluster is not FIPS compliant: its binaries " +
		"ignore the host's crypto policy, and Secrets (by default) and backups use ciphers that FIPS does not approve"}
	if f.Identity.Cluster == "" { // a new host
		finding.Remedy = "If you need FIPS 140 compliance, use a Kubernetes distribution that is validated for it"
	}
	return []plan.Finding{finding}
}
