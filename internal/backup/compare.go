package backup

import (
	"context"
	"errors"
	"iter"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/etcd"
)

// Difference is what a restore does to the objects of a cluster that runs.
type Difference struct {
	// Lost were made since the backup, Back were deleted since.
	Lost Objects `json:"lost"`
	Back Objects `json:"back"`
	// Changed is how many others were written since.
	Changed int `json:"changed"`
}

// Objects are some objects.
type Objects struct {
	Count int `json:"count"`
	// Named are those that users miss first: "PersistentVolumeClaim shop/data".
	Named []string `json:"named,omitempty"`
}

// missed are the kinds that users miss first, in that order, by how etcd's keys name them below /registry.
var missed = []struct{ key, kind string }{
	{"persistentvolumes", "PersistentVolume"}, {"persistentvolumeclaims", "PersistentVolumeClaim"},
	{"namespaces", "Namespace"},
	{"statefulsets", "StatefulSet"}, {"deployments", "Deployment"}, {"daemonsets", "DaemonSet"},
	{"cronjobs", "CronJob"},
	{"apiextensions.k8s.io/customresourcedefinitions", "CustomResourceDefinition"},
}

// fleeting are kinds that nobody misses: they come and go by themselves.
var fleeting = []string{"events", "leases", "masterleases", "peerserverleases", "endpointslices", "services/endpoints",
	"ranges", "pods", "replicasets", "controllerrevisions", "certificatesigningrequests"}

// registry begins all keys of an API server.
const registry = "/registry/"

// Compare says what would become of the cluster if it went back to the backup in a file, which a key opens alone
// (FileKey). Etcd is started from it, on loopback, and asked for its keys, as a member of the cluster is.
func (h Host) Compare(ctx context.Context, file string, key []byte) (Difference, error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return Difference{}, err
	}
	f, err := os.Open(file)
	if err != nil {
		return Difference{}, err
	}
	defer func() { _ = f.Close() }()
	a, err := Open(f, age.NewInjectedFileKeyIdentity(key))
	if err != nil {
		return Difference{}, err
	}
	defer a.Close()
	past, err := reviveEtcd(ctx, a, h.Directory, func(string, ...any) {})
	if err != nil {
		return Difference{}, err
	}
	defer past.Close()
	members, _ := h.Etcd.members(ctx, config)
	if len(members) == 0 {
		return Difference{}, errors.New("no member of etcd answers")
	}
	return compareKeys(etcd.Keys(ctx, past.etcd, past.etcdURL, registry), etcd.Keys(ctx, config, members[0].URL,
		registry), a.Revision)
}

// compareKeys goes through both lists at once, which are sorted, so neither has to be in memory.
func compareKeys(then, now iter.Seq2[etcd.Key, error], revision int64) (Difference, error) {
	var d Difference
	nextThen, stopThen := iter.Pull2(then)
	defer stopThen()
	nextNow, stopNow := iter.Pull2(now)
	defer stopNow()
	was, err, there := nextThen()
	is, failed, here := nextNow()
	for there || here {
		if err := errors.Join(err, failed); err != nil {
			return d, err
		}
		switch order := strings.Compare(was.Name, is.Name); {
		case !here || there && order < 0:
			d.Back.add(was.Name)
			was, err, there = nextThen()
		case !there || order > 0:
			d.Lost.add(is.Name)
			is, failed, here = nextNow()
		default:
			if is.Revision > revision && !isFleeting(is.Name) {
				d.Changed++
			}
			was, err, there = nextThen()
			is, failed, here = nextNow()
		}
	}
	d.Lost.sort()
	d.Back.sort()
	return d, nil
}

func isFleeting(key string) bool {
	rest := strings.TrimPrefix(key, registry)
	return slices.ContainsFunc(fleeting, func(kind string) bool { return strings.HasPrefix(rest, kind+"/") })
}

// mostNamed is how many names anybody reads.
const mostNamed = 1000

func (o *Objects) add(key string) {
	if isFleeting(key) {
		return
	}
	o.Count++
	rest := strings.TrimPrefix(key, registry)
	for _, m := range missed {
		if name, is := strings.CutPrefix(rest, m.key+"/"); is && len(o.Named) < mostNamed {
			o.Named = append(o.Named, m.kind+" "+name)
		}
	}
}

// sort puts first what is missed most.
func (o *Objects) sort() {
	rank := func(name string) int {
		kind, _, _ := strings.Cut(name, " ")
		return slices.IndexFunc(missed, func(m struct{ key, kind string }) bool { return m.kind == kind })
	}
	slices.SortStableFunc(o.Named, func(a, b string) int { return rank(a) - rank(b) })
}
