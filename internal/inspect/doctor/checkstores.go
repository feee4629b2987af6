package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

const checkStore = "backup store"

// withStoreChecks probes each backup store from each reachable control plane host, and adds the results to checks. The
// probes write to the stores, so they are not part of the survey that a diagnosis shares.
func withStoreChecks(ctx context.Context, s *engine.Session, checks Checks) Checks {
	c := s.Cluster()
	if !c.TakesBackups() || len(c.Stores) == 0 {
		return checks
	}
	var probes []etcdmember.StoreProbeReport
	var reports []resource.Report
	for _, store := range c.Stores {
		probe := etcdmember.StoreProbeReport{Store: backups.StoreOf(store)}
		probes = append(probes, probe)
		reports = append(reports, probe)
	}

	reachable, _ := s.Facts()
	hosts := c.With(v1alpha1.ControlPlane)
	results := make([][]Check, len(hosts))
	var probing sync.WaitGroup
	for i, h := range hosts {
		if _, answered := reachable[h.Name]; answered {
			probing.Go(func() {
				found, err := s.Fleet().Look(ctx, h.Name, surveyTime, reports...)
				results[i] = storeChecks(h.Name, probes, found, err)
			})
		}
	}

	probing.Wait()
	for _, result := range slices.Concat(results...) {
		checks.Checks = append(checks.Checks, result)
		checks.Ready = checks.Ready && result.Outcome != Fail && result.Outcome != NotChecked
	}
	return checks
}

// storeChecks returns a check for each of a host's probes. lost is the error if the host did not return its results.
func storeChecks(host string, probes []etcdmember.StoreProbeReport, found resource.Found, lost error) []Check {
	var list []Check
	for _, probe := range probes {
		var result backup.ProbeResult
		store := probe.ID().Name
		why := found.Get(probe, &result)
		switch {
		case lost != nil:
			list = append(list, notChecked(fmt.Sprintf("store %s was not tested: %v", store, lost))...)
		case why != "":
			list = append(list, failWithValue(condition.BackupStoreFailed, store, unranked, why,
				"Correct the store or its entry in backup.s3. Until then, backups are not copied to it")...)
		case result.Undeleted != "":
			list = append(list, warnWithValue(condition.BackupStoreFailed, store, unranked,
				fmt.Sprintf("store %s accepts backups, but refused to delete the test object %s (%s), so old backups "+
					"cannot be deleted either", store, result.Undeleted, result.Refusal),
				"Allow deletes. To protect backups, use versioning with Object Lock and a lifecycle rule")...)
		default:
			list = append(list, pass("a test object was written, read and deleted", unranked)...)
		}
	}

	for i := range list {
		list[i].Name = checkStore
		list[i].Host = host
	}
	return list
}
