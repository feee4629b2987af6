package lock

import "github.com/kubewright/kubewright/internal/resource/protocol"

// Locker is the lock of a host. It is released when the process that holds it exits.
type Locker interface {
	// TryLock acquires the lock, or returns its current holder.
	TryLock(h protocol.Holder) (release func(), busy *protocol.Holder, err error)
}
