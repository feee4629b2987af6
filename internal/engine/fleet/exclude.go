package fleet

// Exclude disconnects from a host, which counts as unreachable for the given reason from then on. It must be called
// before the locks are taken, and not concurrently with other methods.
func (f *Fleet) Exclude(name string, reason error) {
	excluded := newMember(f.members[name].host)
	excluded.dead, excluded.err = true, reason
	f.Remove(name)
	f.members[name] = excluded
}
