package etcdmember

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Restored is that a machine has the data of a member of a new cluster of etcd, made of the state of a backup. All
// members are made so, each by itself, and started together.
type Restored struct {
	Backup BackupFetched `json:"backup"`
	// Restore names the restore that it belongs to: another one from the same backup starts over.
	Restore string `json:"restore"`
	// Bump is by how much revisions are raised: they never go back, or who watches would take what was lost for what is
	// to come.
	Bump int64 `json:"bump"`
	// Name, PeerURL and Cluster are the member's, as its flags say them (--initial-cluster).
	Name    string `json:"name"`
	PeerURL string `json:"peerURL"`
	Cluster string `json:"cluster"`
}

// RestoredMark is a file in the data of a member that says by which restore it was made.
const RestoredMark = "kubewright-restored"

// ID is the directory.
func (r Restored) ID() resource.ID { return resource.ID{Kind: "etcd-restored", Name: r.Backup.DataDir} }

// Secrets is what opens the backup.
func (r Restored) Secrets() []string { return []string{BackupKeySecret} }

func (r Restored) member() string { return path.Join(r.Backup.DataDir, "member") }

// Observe finds by which "restore" the data was made, and whether there is "data". It is Present whatever it finds.
func (r Restored) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	mark, err := files.ReadText(env, path.Join(r.member(), RestoredMark))
	if err != nil {
		return resource.Observed{}, err
	}
	held, err := env.Files.List(r.member())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{"restore": mark.Text}}
	if len(held) > 0 && mark.Text != r.Restore {
		o.Blocked = fmt.Sprintf("there is other data in %s, which has to be set aside first", r.member())
	}
	return o, nil
}

// Diff says that it has to be made.
func (r Restored) Diff(o resource.Observed) []resource.Change {
	if o.Value("restore") == r.Restore {
		return nil
	}
	return []resource.Change{{What: "data", Old: "absent", New: "that of " + r.Backup.Name}}
}

// Apply makes it beside, and puts it there as a whole.
func (r Restored) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	beside := path.Join(r.Backup.DataDir, ".restore")
	if err := env.Files.RemoveAll(beside); err != nil {
		return err
	}
	snapshot, data := beside+"/snapshot", beside+"/data"
	env.Tell("opening " + r.Backup.Name)
	from, to := io.Pipe()
	go func() { to.CloseWithError(r.Backup.read(ctx, env, r.ID(), to)) }()
	err := env.Files.Write(snapshot, resource.Attributes{Mode: 0o600}, from)
	_ = from.Close()
	if err != nil {
		return err
	}
	env.Tell("restoring etcd's state")
	if _, err := env.Output(ctx, "etcdutl", "snapshot", "restore", snapshot, "--data-dir="+data, "--name="+r.Name,
		"--initial-cluster="+r.Cluster, "--initial-advertise-peer-urls="+r.PeerURL,
		"--initial-cluster-token="+r.Restore, "--bump-revision="+strconv.FormatInt(r.Bump, 10),
		"--mark-compacted"); err != nil {
		return err
	}
	if err := env.Files.Write(path.Join(data, "member", RestoredMark), resource.Attributes{Mode: 0o600},
		bytes.NewReader([]byte(r.Restore))); err != nil {
		return err
	}
	if err := env.Files.Move(data+"/member", r.member()); err != nil {
		return err
	}
	return env.Files.RemoveAll(beside)
}
