// Package stepname translates the step names in plans and stored journals into the names that users see. It imports
// only the standard library.
package stepname

import "regexp"

// Applications is the users' term for the applications of a cluster.
const Applications = "manifests and charts"

// displayNames maps step names to their display names. The first pattern that matches applies.
var displayNames = []struct {
	pattern  *regexp.Regexp
	template string
}{
	{whole(`(etcd\S*) member (\S+) comes`), "add $1 member $2"},
	{whole(`(etcd\S*) member (\S+) votes`), "promote $1 member $2"},
	{whole(`(etcd\S*) member (\S+) moves`), "update $1 peer URL of $2"},
	{whole(`(etcd\S*) member (\S+) leaves`), "remove $1 member $2"},
	{whole(`(etcd\S*) formed`), "record $1 bootstrap"},
	{whole(`(etcd\S*) ends`), "stop $1"},
	{whole(`(etcd\S*) alone`), "restart $1 as sole member"},
	{whole(`(etcd\S*) settles`), "restart $1 normally"},
	{whole(`(etcd\S*) defragmented`), "defragment $1"},
	{whole(`(etcd\S*) alarm`), "clear $1 alarm"},
	{whole(`etcd restored`), "restore etcd data"},
	{whole(`etcd leaves`), "release etcd data"},
	{whole(`control plane (ends|leaves)`), "stop control plane"},
	{whole(`control plane restarts`), "restart control plane"},
	{whole(`node (\S+) (leaves|is no more)`), "delete node $1"},
	{whole(`authorities`), "CA certificates"},
	{whole(`no CA keys`), "remove CA keys"},
	{whole(`keys in the API`), "rotate keys in API objects"},
	{whole(`tokens of Pods`), "service account tokens"},
	{whole(`joining`), "node join configuration"},
	{whole(`approver`), "CSR approver"},
	{whole(`kubernetes programs`), "Kubernetes binaries"},
	{whole(`Pods under the new runtime`), "verify new runtime"},
	{whole(`default mode of kube-proxy`), "kube-proxy default mode"},
	{whole(`Calico removed`), "remove Calico"},
	{whole(`healthy cluster file`), "last healthy cluster file"},
	{whole(`restore begins`), "record restore start"},
	{whole(`status of workloads`), "reset workload status"},
	{whole(`no longer wanted`), "cleanup"},
	{whole(`drop-ins no longer wanted`), "drop-in cleanup"},

	// Run reports list the phases between rounds as steps without a host.
	{whole(`connecting, looking and planning`), "connecting and planning"},
	{whole(`looking and planning again`), "planning the next round"},
	{whole(`looking whether anything is left`), "checking the result"},
	{whole(`ending`), "finishing"},
}

// whole compiles a pattern that must match an entire name.
func whole(pattern string) *regexp.Regexp { return regexp.MustCompile("^" + pattern + "$") }

// Display returns the name under which a step is shown to users. Step names themselves cannot change, because they
// appear in JSON output, journals and the digests of saved plans. Names that are already clear are returned unchanged.
func Display(step string) string {
	for _, d := range displayNames {
		if d.pattern.MatchString(step) {
			return d.pattern.ReplaceAllString(step, d.template)
		}
	}
	return step
}

var bookkeeping = whole(`((healthy )?cluster file|inventory|reboot record|etcd\S* formed)`)

// IsBookkeeping reports whether a step only updates Kubewright's own records. Text output hides such steps by default.
func IsBookkeeping(step string) bool { return bookkeeping.MatchString(step) }
