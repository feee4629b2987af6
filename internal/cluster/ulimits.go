package cluster

import (
	"cmp"
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// SoftFiles returns the soft limit on open files. The default matches systemd's (LimitNOFILE= in systemd.exec(5)). A
// higher limit breaks programs that use select(2), and slows down those that close or allocate up to the limit.
func SoftFiles(p v1alpha1.HostPreparation) int { return cmp.Or(p.Ulimits.SoftOpenFiles, 1024) }

// LimitDirectives returns the systemd directives for the cluster file's resource limits, one per line. Containers
// inherit the limits of their runtime's unit. The last directive for a limit wins, so a unit's own defaults must come
// first.
func LimitDirectives(p v1alpha1.HostPreparation) string {
	text := fmt.Sprintf("LimitNOFILE=%d:%d\n", SoftFiles(p), p.OpenFiles)
	if size := p.Ulimits.Memlock; size != "" {
		text += "LimitMEMLOCK=" + FormatLimit(size, 1, "infinity") + "\n"
	}
	if size := p.Ulimits.Core; size != "" {
		text += "LimitCORE=" + FormatLimit(size, 1, "infinity") + "\n"
	}
	return text
}

// FormatLimit formats a validated size from v1alpha1.Ulimits as a number of units of unitBytes. It returns noLimit for
// an unlimited size.
func FormatLimit(size string, unitBytes int64, noLimit string) string {
	if size == v1alpha1.Unlimited {
		return noLimit
	}
	q := resource.MustParse(size)
	return strconv.FormatInt(q.Value()/unitBytes, 10)
}
