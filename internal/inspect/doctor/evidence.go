package doctor

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// A selector returns the observations that are evidence of a cause.
type selector func(*Diagnosis) []plan.Finding

// checksMatching returns an evidence function that selects the findings of the checks for which match returns true.
func checksMatching(match func(Check) bool) selector {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, c := range d.Checks.Checks {
			if match(c) {
				list = append(list, c.Finding)
			}
		}
		return list
	}
}

// checkWarnedOrFailed selects the warnings and failures of the named check.
func checkWarnedOrFailed(name string) selector {
	return checksMatching(func(c Check) bool { return c.Name == name && (c.Outcome == Fail || c.Outcome == Warn) })
}

// checkFailed selects the failures of the named check.
func checkFailed(name string) selector {
	return checksMatching(func(c Check) bool { return c.Name == name && c.Outcome == Fail })
}

// skewedClocks selects clocks that are actually wrong, but not those that merely lack time synchronization.
func skewedClocks() selector {
	return checksMatching(func(c Check) bool { return c.Name == checkClock && c.Kind == plan.KindClock })
}

// deadNameServers selects DNS servers that do not respond. It ignores hosts without any DNS server, which may be
// intentional.
func deadNameServers() selector {
	return checksMatching(func(c Check) bool {
		return c.Name == checkNames && c.Outcome == Warn && c.Kind != plan.KindNoNameServers
	})
}

// cannotApply selects the changes of the given kind that cannot be applied.
func cannotApply(kind plan.Kind) selector {
	return checksMatching(func(c Check) bool { return c.Name == checkPossible && c.Outcome == Fail && c.Kind == kind })
}

// onHosts wraps an evidence function so that it returns only findings about a specific host.
func onHosts(of selector) selector {
	return func(d *Diagnosis) []plan.Finding {
		return slices.DeleteFunc(of(d), func(f plan.Finding) bool { return f.Host == "" })
	}
}

// ofKind selects the status findings of the given kinds that no earlier cause explains.
func ofKind(kinds ...plan.Kind) selector {
	return unexplained(func(f plan.Finding) bool { return slices.Contains(kinds, f.Kind) })
}

// quoting selects the status errors that match a pattern and that no earlier cause explains.
func quoting(pattern string) selector {
	re := regexp.MustCompile(pattern)
	return unexplained(func(f plan.Finding) bool {
		return f.Severity == plan.SeverityError && re.MatchString(f.Message)
	})
}

func unexplained(match func(plan.Finding) bool) selector {
	return func(d *Diagnosis) []plan.Finding {
		return slices.DeleteFunc(slices.Clone(d.Unexplained), func(f plan.Finding) bool { return !match(f) })
	}
}

// byHost selects the given lines of each host.
func byHost(lines map[string][]string) selector {
	return func(*Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, host := range slices.Sorted(maps.Keys(lines)) {
			for _, line := range lines[host] {
				list = append(list, plan.Finding{Host: host, Message: line})
			}
		}
		return list
	}
}

// kernelErrors selects kernel log entries of the given kind.
func kernelErrors(of kernel.Trouble) selector {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, h := range slices.Sorted(maps.Keys(d.Kernel)) {
			for _, c := range d.Kernel[h] {
				if c.Kind == of {
					said := fmt.Sprintf("the kernel logged this %d times in the last %d hours, most recently: %s",
						c.Times, kernelHours, c.Last)
					list = append(list, plan.Finding{Host: h, Message: said})
				}
			}
		}
		return list
	}
}

// drifted selects the differences from the cluster file that satisfy a predicate.
func drifted(is func(Drift) bool) selector {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		for _, c := range d.Drift {
			if is(c) {
				lines := append([]string{c.Resource + ": " + c.Change}, c.Lines...)
				list = append(list, plan.Finding{Kind: c.Kind, Host: c.Host, Message: strings.Join(lines, "\n")})
			}
		}
		return list
	}
}

// anyOf selects what any of the selectors does, without duplicates.
func anyOf(all ...selector) selector {
	return func(d *Diagnosis) []plan.Finding {
		var list []plan.Finding
		seen := map[plan.Finding]bool{}
		for _, selects := range all {
			for _, f := range selects(d) {
				if !seen[f] {
					seen[f], list = true, append(list, f)
				}
			}
		}
		return list
	}
}
