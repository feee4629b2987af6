package share

// lease is a transfer's claim on its source. While it lasts, other hosts may wait for the transfer. The caller of its
// functions must hold Distributor.mu.
type lease struct {
	blob     *spread
	to       *member
	source   *member // nil for the workstation
	released bool
}

func newLease(b *spread, to, source *member) *lease {
	l := &lease{blob: b, to: to, source: source}
	b.receiving[to] = true
	l.count(1)
	return l
}

func (l *lease) count(change int) {
	l.blob.sending[l.source] += change
	if l.source != nil {
		l.source.sending += change
	}
}

// release stops other hosts from waiting for the transfer, which may continue.
func (l *lease) release() {
	if !l.released {
		l.released = true
		l.count(-1)
	}
	l.blob.wake()
}

// end records that the transfer is over.
func (l *lease) end() {
	delete(l.blob.receiving, l.to)
	l.release()
}
