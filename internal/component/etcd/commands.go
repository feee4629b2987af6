package etcd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster"
)

// FreeSpace returns shell commands, one per line, that compact and defragment all members and clear the NOSPACE alarm.
// They must be run as root on a host with a member. They are also in docs/troubleshooting.md.
func FreeSpace(e cluster.EtcdCluster, h v1alpha1.Host) string {
	client := file(e, "healthcheck-client")
	return fmt.Sprintf(
		`etcdctl="crictl exec $(crictl ps --quiet --name '^%s$') etcdctl --endpoints=%s --command-timeout=10m \
  --cacert=%s/ca.crt --cert=%s.crt --key=%s.key"
revision="$($etcdctl endpoint status --write-out=json | grep -o 'revision.:[0-9]*' | cut -d: -f2)"
$etcdctl compact --physical "$revision"
$etcdctl defrag --cluster
$etcdctl alarm disarm`, e.Name, e.LocalURL(h), pkiDir, client, client)
}

// CorruptRemedy is the advice for a CORRUPT alarm, which Kubewright never disarms.
const CorruptRemedy = "The CORRUPT alarm means that members hold different data. Replace the member that differs, " +
	"or restore a backup if most members differ"

// ExternalRemedy returns the advice for an external etcd that is at or near its quota and has the given alarms.
// Kubewright never modifies an external etcd. With a CORRUPT alarm the advice contains no commands, because "alarm
// disarm" would clear that alarm too.
func ExternalRemedy(e v1alpha1.ExternalEtcd, alarms []string) string {
	if slices.Contains(alarms, etcd.Corrupt) {
		return CorruptRemedy
	}

	quoted := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	lines := []string{
		"The quota is set by --quota-backend-bytes on the external etcd. To compact and defragment it, run these " +
			"commands in the directory of the cluster file (if etcd authentication is enabled, use the root " +
			"user's certificate):",
		fmt.Sprintf("export ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s ETCDCTL_COMMAND_TIMEOUT=10m",
			quoted(e.CA), quoted(e.Certificate), quoted(e.Key)),
		"export ETCDCTL_ENDPOINTS=" + quoted(strings.Join(e.Endpoints, ",")),
		`revision="$(etcdctl endpoint status --write-out=json | grep -o 'revision.:[0-9]*' | cut -d: -f2 | head -1)"`,
		`etcdctl compact --physical "$revision"`,
		"etcdctl defrag --cluster",
	}

	if len(alarms) > 0 {
		lines = append(lines, "etcdctl alarm disarm")
	}
	return strings.Join(lines, "\n")
}
