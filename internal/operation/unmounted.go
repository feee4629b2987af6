package operation

import (
	"errors"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// checkMountsForReset refuses to reset hosts with a missing mount. Their data would survive the reset, and an etcd
// member on the disk would go unnoticed.
func checkMountsForReset(c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	var missing []plan.Finding
	for _, name := range names {
		missing = append(missing, mounts.Blockers(c, name, hosts[name])...)
	}
	return mountError("nothing was reset", missing)
}

// checkMountsForRecovery refuses to recover etcd while the disk of a member is missing. Mounting it may restore the
// quorum, and a recovery could not set its data aside.
func checkMountsForRecovery(e cluster.EtcdCluster, hosts map[string]facts.Host) error {
	return mountError("etcd was not recovered", mounts.EtcdBlockers(e, hosts))
}

// mountError returns an error that lists the missing mounts, or nil if no mount is missing.
func mountError(result string, missing []plan.Finding) error {
	all := lists.Map(missing, func(f plan.Finding) error { return errors.New(f.String()) })
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w", result, errors.Join(all...))
}
