package v1alpha1

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"
)

// Unlimited is the value of a size in Ulimits that removes the limit.
const Unlimited = "unlimited"

// minMemlock is the kernel's default limit on locked memory before Linux 5.16, in bytes. Programs rely on it.
const minMemlock = 64 << 10

// ulimitSize requires a unit, because a plain number means KiB in limits.conf and bytes in systemd.
var ulimitSize = lazyRegexp(`^(unlimited|0|[1-9][0-9]{0,5}(Ki|Mi|Gi))$`)

// Ulimits are the resource limits of processes on hosts.
type Ulimits struct {
	// SoftOpenFiles is the soft limit on open files (nofile) for services, sessions and containers, from 1024 (default)
	// to hostPreparation.openFiles. A higher value can break programs that use select(2).
	SoftOpenFiles int `json:"softOpenFiles,omitempty"`
	// Nproc limits each user's processes and threads in login sessions, 4096 to 4194304; 655350 by default. It does not
	// apply to services and containers.
	Nproc int `json:"nproc,omitempty"`
	// Memlock limits locked memory for services, sessions and containers: unlimited, or a size of at least 64Ki. If it
	// is unset, root's sessions are unlimited, and other processes keep the host's limit.
	Memlock string `json:"memlock,omitempty"`
	// Core limits the size of core dumps for services, sessions and containers: 0, unlimited, or a size such as 512Mi.
	// If it is unset, containers are unlimited, and other processes keep the host's limit.
	Core string `json:"core,omitempty"`
}

// checkUlimits validates hostPreparation.ulimits. The soft limit on open files must not exceed the hard limit,
// hostPreparation.openFiles.
func (v *validation) checkUlimits(p HostPreparation) {
	const field = "hostPreparation.ulimits"
	u := p.Ulimits
	v.between(field+".softOpenFiles", u.SoftOpenFiles, 1024, 1<<30)
	hard := cmp.Or(p.OpenFiles, defaultOpenFiles)
	bothValid := !v.hasProblem(field+".softOpenFiles") && !v.hasProblem("hostPreparation.openFiles")
	if bothValid && u.SoftOpenFiles > hard {
		v.reject(field+".softOpenFiles", fmt.Sprintf("at most %d, the value of hostPreparation.openFiles", hard),
			"%d is above the hard limit", u.SoftOpenFiles)
	}

	v.between(field+".nproc", u.Nproc, 4096, 1<<22)
	const size = "unlimited, or a size in Ki, Mi or Gi with up to 6 digits, such as 64Mi"
	v.matches(field+".core", u.Core, ulimitSize, "0, "+size)
	v.matches(field+".memlock", u.Memlock, ulimitSize, size)
	if ulimitSize().MatchString(u.Memlock) && u.Memlock != Unlimited {
		if q := resource.MustParse(u.Memlock); q.Value() < minMemlock {
			v.reject(field+".memlock", "at least 64Ki", "%s is too small", u.Memlock)
		}
	}
}
