package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// retiredMark is the file, relative to a data directory, that permits the deletion of the member's data. It lies inside
// the member's directory, so it never applies to a later member.
const retiredMark = "member/kubewright-retired"

// Retired releases the data of a former member for deletion. It is applied on the host that has the data, and succeeds
// only if a live quorum no longer lists the member. The agent deletes no member's data without this proof.
type Retired struct {
	DataDir string `json:"dataDir"`
	// Name, PeerURL and MemberID identify the member. A listed member that matches any of them blocks the release.
	Name     string `json:"name"`
	PeerURL  string `json:"peerURL,omitempty"`
	MemberID string `json:"memberID,omitempty"`
	// Servers holds the client URLs of the remaining members.
	Servers []string `json:"servers,omitempty"`
	// Dissolved reports that the whole etcd cluster is being removed, so that no quorum is left to ask.
	Dissolved bool `json:"dissolved,omitempty"`
	// Client names the client certificate, as in Report.
	Client string `json:"client,omitempty"`
}

// ID is named after the data directory.
func (r Retired) ID() resource.ID { return resource.ID{Kind: "etcd-data-retired", Name: r.DataDir} }

// Observe reports Absent while the directory holds data that has not been released.
func (r Retired) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	protected, err := Protected(env, r.DataDir)
	return resource.PresentIf(!protected), err
}

// Diff announces the release.
func (r Retired) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	why := "once a quorum confirms that the member was removed"
	if r.Dissolved {
		why = "this etcd cluster is removed"
	}
	return []resource.Change{{What: "data", Old: "protected", New: "released for deletion", Why: why}}
}

// Apply asks the remaining members, and records their answer beside the data.
func (r Retired) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if !r.Dissolved {
		if err := r.confirm(ctx, env); err != nil {
			return err
		}
	}
	return env.Files.Write(path.Join(r.DataDir, retiredMark), resource.Attributes{Mode: 0o600},
		strings.NewReader("This member was removed from its cluster. Kubewright may delete its data.\n"))
}

// confirm returns nil if a quorum of the remaining members does not list the member. It retries for etcdPatience while
// no quorum answers.
func (r Retired) confirm(ctx context.Context, env *resource.Env) error {
	var why string
	config, err := etcdCredentials(env, r.Client)
	if err != nil {
		why = err.Error()
	} else {
		why, err = resource.Poll(ctx, env, etcdPause, etcdPatience, r.query(config))
		if err != nil {
			return err
		}
	}
	if why == "" {
		return nil
	}

	return fmt.Errorf("the data in %s is kept, because the removal of member %s cannot be confirmed: %s. Restore this "+
		"host's access to etcd. If \"kubewright status\" no longer lists the member, you can instead delete its manifest "+
		"in /etc/kubernetes/manifests; apply then continues and leaves the data in place", r.DataDir, r.Name, why)
}

// query returns a function for resource.Poll that checks that etcd no longer lists the member. The function returns a
// reason to retry if no quorum answers, and an error if the member is still listed.
func (r Retired) query(config *tls.Config) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		cluster, err := etcdServers(r.Servers).members(ctx, config)
		if _, transient := errors.AsType[resource.TransientError](err); transient {
			return err.Error(), nil
		}
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(cluster.members, r.matches); i >= 0 {
			return "", resource.BlockedError{Reason: fmt.Sprintf("the data in %s is kept, because etcd still lists the "+
				"member %s (%s). Apply again to remove the member first", r.DataDir, r.Name, cluster.members[i].ID)}
		}
		return "", nil
	}
}

func (r Retired) matches(m etcd.Member) bool {
	return m.ID == r.MemberID || m.Name == r.Name || slices.Contains(m.PeerURLs, r.PeerURL)
}

// segment matches the names that etcd gives the files of its write-ahead log.
var segment = regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)

// Protected reports whether a directory holds a member's log or database that Retired has not released.
func Protected(env *resource.Env, dir string) (bool, error) {
	top, err := resource.ListIfExists(env, dir)
	if err != nil || !slices.Contains(top, "member") {
		return false, err
	}
	member, err := resource.ListIfExists(env, path.Join(dir, "member"))
	if err != nil || slices.Contains(member, path.Base(retiredMark)) {
		return false, err
	}
	log, logErr := resource.ListIfExists(env, path.Join(dir, "member/wal"))
	snapshots, snapErr := resource.ListIfExists(env, path.Join(dir, "member/snap"))
	holdsData := slices.ContainsFunc(log, segment.MatchString) || slices.Contains(snapshots, "db")
	return holdsData, errors.Join(logErr, snapErr)
}
