package proof

// ForRollback prepares the prover for a return to the last healthy file. The checks of hosts then do not wait for the
// workloads that an earlier change broke, because they may recover only once all hosts are rolled back. They stay on
// record, and Settle checks them at the end.
func (p *Prover) ForRollback() { p.rollback = new(p.record.current()) }

func (p *Prover) rollsBack() bool { return p.rollback != nil }

// damageRemains reports whether the command is a rollback, and a failure from before it is still on record.
func (p *Prover) damageRemains() bool {
	if !p.rollsBack() {
		return false
	}

	before, now := p.rollback, p.record.current()
	for host := range before.Evictions {
		// Evictions count even without a recorded failure, because the user may have interrupted the wait for them.
		if _, stillAwaited := now.Evictions[host]; stillAwaited {
			return true
		}
	}
	for host, pending := range before.Pending {
		if pending.Failure.Failed() && now.Pending[host].Failure.Failed() {
			return true
		}
	}
	return before.Cluster != nil && before.Cluster.Failure.Failed()
}
