package etcdmember

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"strconv"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Restored creates, from a backup, the data directory of a member of a new etcd cluster. Each member is restored
// separately, and then all are started together.
type Restored struct {
	Backup BackupFetched `json:"backup"`
	// Restore identifies this restore operation. Another restore from the same backup starts over.
	Restore string `json:"restore"`
	// Bump is the amount by which revisions are raised. Revisions must never decrease, or watchers would confuse lost
	// revisions with future ones.
	Bump int64 `json:"bump"`
	// Name, PeerURL and Cluster match the member's flags; Cluster is --initial-cluster.
	Name    string `json:"name"`
	PeerURL string `json:"peerURL"`
	Cluster string `json:"cluster"`
}

// RestoredMark is the file in a member's data that identifies the restore that created it.
const RestoredMark = "kubewright-restored"

// ID is named after the data directory.
func (r Restored) ID() resource.ID { return resource.ID{Kind: "etcd-restored", Name: r.Backup.DataDir} }

// Secrets returns the name of the backup's decryption key.
func (r Restored) Secrets() []string { return []string{BackupKeySecret} }

func (r Restored) memberDir() string { return path.Join(r.Backup.DataDir, "member") }

// Observe records as "restore" the ID of the restore operation that created the member's data, which a mark file in the
// data holds. Data from any other source than this operation (r.Restore) blocks it. The state is always Present.
func (r Restored) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	mark, err := files.ReadText(env, path.Join(r.memberDir(), RestoredMark))
	if err != nil {
		return resource.Observed{}, err
	}
	entries, err := resource.ListIfExists(env, r.memberDir())
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{"restore": mark.Text}}
	if len(entries) > 0 && mark.Text != r.Restore {
		o.Blocked = fmt.Sprintf("%s contains other data, which must be set aside first", r.memberDir())
	}
	return o, nil
}

// Diff reports that the data must be restored.
func (r Restored) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("restore") != r.Restore,
		resource.Change{What: "data", Old: "absent", New: "restored from " + r.Backup.Name})
}

// Apply restores into a temporary directory and moves the result into place atomically.
func (r Restored) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	staging := path.Join(r.Backup.DataDir, ".restore")
	if err := env.Files.RemoveAll(staging); err != nil { // an interrupted run may have left it
		return err
	}
	snapshot := staging + "/snapshot"
	data := staging + "/data"
	env.ReportProgress("decrypting " + r.Backup.Name)

	reader, writer := io.Pipe()
	go func() { writer.CloseWithError(r.Backup.read(ctx, env, r.ID(), writer)) }()
	err := env.Files.Write(snapshot, resource.Attributes{Mode: 0o600}, reader)
	_ = reader.Close()
	if err != nil {
		return err
	}

	// r.Restore identifies this restore operation. The bump keeps revisions from decreasing, which would confuse
	// watchers.
	env.ReportProgress("restoring the etcd snapshot")
	if _, err := env.Output(ctx, "etcdutl", "snapshot", "restore", snapshot, "--data-dir="+data, "--name="+r.Name,
		"--initial-cluster="+r.Cluster, "--initial-advertise-peer-urls="+r.PeerURL,
		"--initial-cluster-token="+r.Restore, "--bump-revision="+strconv.FormatInt(r.Bump, 10),
		"--mark-compacted"); err != nil {
		return err
	}

	// Mark the data before it is moved, so that Observe never finds it without its mark.
	if err := env.Files.Write(path.Join(data, "member", RestoredMark), resource.Attributes{Mode: 0o600},
		bytes.NewReader([]byte(r.Restore))); err != nil {
		return err
	}
	if err := env.Files.Move(data+"/member", r.memberDir()); err != nil {
		return err
	}
	return env.Files.RemoveAll(staging)
}
