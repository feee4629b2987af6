package etcd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/etcd"
)

// FreeSpace are the commands, a line each, by which root on a host with a member frees what old revisions take in the
// database of all members, and has etcd accept writes again. They are also in docs/troubleshooting.md.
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

// CorruptRemedy is what to do about the alarm CORRUPT, which Kubewright never disarms.
const CorruptRemedy = "CORRUPT says that members hold different data: replace the one that differs, " +
	"and restore a backup if most do"

// ExternalRemedy is what to do about an external etcd that is full or nearly so, and has some alarms. Kubewright
// changes nothing there. Beside CORRUPT there are no commands: "alarm disarm" would clear that, too.
func ExternalRemedy(e v1alpha1.ExternalEtcd, alarms []string) string {
	if slices.Contains(alarms, etcd.Corrupt) {
		return CorruptRemedy
	}
	quoted := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	lines := []string{
		"Its own --quota-backend-bytes sets the quota. To compact and defragment it, in the directory of the " +
			"cluster file (where etcd has users, with the certificate of its root):",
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
