package backup

import (
	"context"
	"errors"
	"iter"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// Difference describes how a restore would change the objects in the running cluster.
type Difference struct {
	// Lost holds the objects created since the backup, which a restore removes. Back holds the objects deleted since
	// the backup, which a restore brings back.
	Lost Objects `json:"lost"`
	Back Objects `json:"back"`
	// Changed is the number of other objects that were modified since the backup.
	Changed int `json:"changed"`
}

// Objects summarizes a set of Kubernetes objects.
type Objects struct {
	Count int `json:"count"`
	// Named lists the objects of the most important kinds, such as "PersistentVolumeClaim shop/data".
	Named []string `json:"named,omitempty"`
}

// importantKinds lists the kinds whose objects are shown by name, most important first, with their etcd key prefixes
// below /registry.
var importantKinds = []struct{ key, kind string }{
	{"persistentvolumes", "PersistentVolume"}, {"persistentvolumeclaims", "PersistentVolumeClaim"},
	{"namespaces", "Namespace"},
	{"statefulsets", "StatefulSet"}, {"deployments", "Deployment"}, {"daemonsets", "DaemonSet"},
	{"cronjobs", "CronJob"},
	{"apiextensions.k8s.io/customresourcedefinitions", "CustomResourceDefinition"},
}

// transientKinds lists the kinds that the cluster creates and deletes on its own. A comparison ignores them.
var transientKinds = []string{"events", "leases", "masterleases", "peerserverleases", "endpointslices",
	"services/endpoints", "ranges", "pods", "replicasets", "controllerrevisions", "certificatesigningrequests"}

// registry is the prefix of all etcd keys that the API server writes.
const registry = "/registry/"

// Compare reports how restoring the backup in file would change the cluster. key is the backup's FileKey. Compare
// starts a temporary etcd from the backup on the loopback interface and compares its keys with those of a live member.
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

	archive, err := Open(f, age.NewInjectedFileKeyIdentity(key))
	if err != nil {
		return Difference{}, err
	}
	defer archive.Close()

	discardProgress := func(string, ...any) {}
	opened, err := startEtcd(ctx, archive, h.Directory, discardProgress)
	if err != nil {
		return Difference{}, err
	}
	defer opened.Close()

	// One reachable member is enough: keys can be listed without quorum.
	members, _ := h.Etcd.members(ctx, config)
	if len(members) == 0 {
		return Difference{}, errors.New("no etcd member is reachable")
	}
	var difference Difference
	err = opened.Use(ctx, func(ctx context.Context) (err error) {
		backupKeys := etcd.Keys(ctx, opened.etcd, opened.etcdURL, registry)
		liveKeys := etcd.Keys(ctx, config, members[0].URL, registry)
		difference, err = compareKeys(backupKeys, liveKeys, archive.Revision)
		return err
	})
	return difference, err
}

// compareKeys returns how a restore would change the cluster, given the etcd keys of a backup, which was taken at
// revision, and those of the live cluster. It merges the two sorted streams, so that neither has to fit in memory.
func compareKeys(backupKeys, liveKeys iter.Seq2[etcd.Key, error], revision int64) (Difference, error) {
	var diff Difference
	nextBackup, stopBackup := iter.Pull2(backupKeys)
	defer stopBackup()
	nextLive, stopLive := iter.Pull2(liveKeys)
	defer stopLive()

	backupKey, backupErr, moreBackup := nextBackup()
	liveKey, liveErr, moreLive := nextLive()
	for moreBackup || moreLive {
		if err := errors.Join(backupErr, liveErr); err != nil {
			return diff, err
		}

		switch order := strings.Compare(backupKey.Name, liveKey.Name); {
		case !moreLive || (moreBackup && order < 0): // only in the backup, so a restore brings it back
			diff.Back.add(backupKey.Name)
			backupKey, backupErr, moreBackup = nextBackup()
		case !moreBackup || order > 0: // only in the live cluster, so a restore loses it
			diff.Lost.add(liveKey.Name)
			liveKey, liveErr, moreLive = nextLive()
		default: // in both
			if liveKey.Revision > revision && !isTransient(liveKey.Name) {
				diff.Changed++
			}
			backupKey, backupErr, moreBackup = nextBackup()
			liveKey, liveErr, moreLive = nextLive()
		}
	}

	diff.Lost.sort()
	diff.Back.sort()
	return diff, nil
}

func isTransient(key string) bool {
	rest := strings.TrimPrefix(key, registry)
	return slices.ContainsFunc(transientKinds, func(kind string) bool { return strings.HasPrefix(rest, kind+"/") })
}

// maxNamed limits the length of Objects.Named.
const maxNamed = 1000

func (o *Objects) add(key string) {
	if isTransient(key) {
		return
	}
	o.Count++
	rest := strings.TrimPrefix(key, registry)
	for _, m := range importantKinds {
		if name, is := strings.CutPrefix(rest, m.key+"/"); is && len(o.Named) < maxNamed {
			o.Named = append(o.Named, m.kind+" "+name)
		}
	}
}

// sort orders Named by the importance of each kind.
func (o *Objects) sort() {
	rank := func(name string) int {
		kind, _, _ := strings.Cut(name, " ")
		return slices.IndexFunc(importantKinds, func(m struct{ key, kind string }) bool { return m.kind == kind })
	}
	slices.SortStableFunc(o.Named, func(a, b string) int { return rank(a) - rank(b) })
}
