package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// StaleData stops a host's etcd and sets aside the data of a member that the cluster no longer lists. It renames the
// directory "member" inside the data directory, which may be a mount point, and deletes nothing.
type StaleData struct {
	// Pod is the name of the static Pod, and ManifestDir the directory of its manifest.
	Pod         string `json:"pod"`
	ManifestDir string `json:"manifestDir"`
	DataDir     string `json:"dataDir"`
	// MemberID and ClusterID identify the stale data. Any other data is left alone, such as the replacement's.
	MemberID  string `json:"memberID"`
	ClusterID string `json:"clusterID"`
	// Servers are the client URLs of the other members.
	Servers []string `json:"servers"`
	// Client names the client certificate, as in Report.
	Client string `json:"client,omitempty"`
}

// ParkedManifest returns the path at which StaleData keeps a Pod's manifest while the Pod stops. The kubelet ignores
// the file. After an interruption, it tells the next run where the data directory is.
func ParkedManifest(dir, pod string) string { return path.Join(dir, "."+pod+".yaml.parked") }

// ID is named after the data directory.
func (s StaleData) ID() resource.ID { return resource.ID{Kind: "etcd-stale-data", Name: s.DataDir} }

func (s StaleData) memberDir() string { return path.Join(s.DataDir, "member") }

// Observe reports whether the data directory holds the "stale" data. The state is always Present.
func (s StaleData) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	owner, err := DataOwner(env, s.DataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{}, fmt.Errorf("identifying the etcd data in %s: %w", s.DataDir, err)
	}
	stale := err == nil && owner == etcd.Owner{Member: s.MemberID, Cluster: s.ClusterID}
	return resource.Observed{State: resource.Present, Values: map[string]string{"stale": resource.YesNo(stale)}}, nil
}

// Diff shows where the data goes.
func (s StaleData) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("stale") == resource.YesNo(true),
		resource.Change{What: "data", Old: s.memberDir(), New: s.memberDir() + files.Aside + "TIME",
			Why: "the data of member " + s.MemberID + " is stale"})
}

// Apply stops the etcd Pod and sets its data aside. It changes nothing unless a quorum of the other members confirms
// that the member is not listed. It leaves the Pod without a manifest: with the old flags and an empty directory, etcd
// could bootstrap a second cluster.
func (s StaleData) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	cluster, err := etcdServers(s.Servers).loadMembers(ctx, env, s.Client)
	if err != nil {
		return fmt.Errorf("%s is not set aside: %w", s.memberDir(), err)
	}
	if _, listed := cluster.byID(s.MemberID); listed {
		return resource.BlockedError{Reason: fmt.Sprintf(
			"%s is not set aside: etcd still lists its member %s. Run \"kubewright apply\" again",
			s.memberDir(), s.MemberID)}
	}

	// Moving the manifest away makes the kubelet stop the Pod. The moved copy is deleted once the data is set aside.
	if err := s.parkManifest(env); err != nil {
		return fmt.Errorf("stopping %s: %w", s.Pod, err)
	}

	// The Pod is stopped at once: whatever it would still write is stale.
	stopped := staticpod.Stopped{Names: []string{s.Pod}, Dir: s.ManifestDir, AtOnce: true}
	if err := resource.Ensure(ctx, env, stopped); err != nil {
		return err
	}
	if err := resource.Ensure(ctx, env, files.SetAside{Path: s.memberDir()}); err != nil {
		return err
	}
	return env.Files.Remove(ParkedManifest(s.ManifestDir, s.Pod))
}

func (s StaleData) parkManifest(env *resource.Env) error {
	manifest := path.Join(s.ManifestDir, s.Pod+".yaml")
	parked := ParkedManifest(s.ManifestDir, s.Pod)
	if _, err := env.Files.Stat(manifest); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := env.Files.Remove(parked); err != nil {
		return err
	}
	return env.Files.Move(manifest, parked)
}
