package replicas

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Recovery compares a workload whose Pods were evicted with its baseline.
type Recovery struct {
	Ready int `json:"ready"`
	// Wanted is the number of ready Pods with which the workload works as before. It is 0 if the user has since
	// deleted the workload, scaled it to zero or given it a new revision.
	Wanted int `json:"wanted"`
	// Progress explains why the workload is not back. It describes a failing replacement if there is one.
	Progress
}

// Back reports whether the workload works as before.
func (r Recovery) Back() bool { return r.Ready >= r.Wanted }

// Lost reports whether the workload would stop the rollout if its time were up. One that merely has fewer ready Pods
// than before causes a warning.
func (r Recovery) Lost() bool { return !r.Back() && (r.Ready == 0 || r.State == Failing) }

// Recoveries compares each workload with its baseline.
func Recoveries(evicted []facts.Evicted, read Reader, now time.Time) ([]Recovery, error) {
	var all []Recovery
	for _, e := range evicted {
		w, err := read(e)
		if err != nil {
			return nil, err
		}
		all = append(all, w.recovery(e, now))
	}
	return all, nil
}

// recovery compares the workload with its baseline. If too few Pods serve, the result describes a failing replacement
// Pod or, if none fails, the replacement that is closest to serving.
func (w Workload) recovery(baseline facts.Evicted, now time.Time) Recovery {
	r := Recovery{Ready: w.serving(now)}
	// After the user has rolled out a new revision, the baseline no longer applies, and Wanted stays 0.
	if w.Revision == baseline.Revision {
		r.Wanted = min(baseline.Ready, w.Desired)
	}
	if r.Back() {
		return r
	}

	all := w.allReplacements(baseline, now)
	if i := slices.IndexFunc(all, func(p Progress) bool { return p.State == Failing }); i >= 0 {
		r.Progress = all[i]
	} else {
		r.Progress = w.bestReplacement(baseline, now)
	}
	return r
}
