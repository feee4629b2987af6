package copies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// backupSize is the size of each backup in these tests.
const backupSize = 1000

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// controlPlane is a node that serves the backups in a temporary directory.
type controlPlane struct {
	host backup.Host
	down bool
}

func newControlPlane(t *testing.T) *controlPlane {
	dir := t.TempDir()
	host := backup.Host{IdentityFile: filepath.Join(dir, "identity"),
		Settings: backup.Settings{Cluster: "prod", Directory: t.TempDir(), Identity: filepath.Join(dir, "key")}}
	key, err := pki.NewBackupKey()
	check(t, err)
	check(t, os.WriteFile(host.Identity, key, 0o600))
	check(t, os.WriteFile(host.IdentityFile, []byte(`{"cluster": "id"}`), 0o600))
	return &controlPlane{host: host}
}

// take stores a backup of the given hour, and returns the path of its file.
func (p *controlPlane) take(t *testing.T, hour int) string {
	at := time.Date(2027, 1, 1, hour, 0, 0, 0, time.UTC)
	content := fmt.Sprintf("%*d", backupSize, hour)
	info := backup.Info{Format: backup.Format, Name: "prod-" + at.Format("20060102T150405Z") + "-cp", Cluster: "prod",
		ClusterID: "id", Time: at, Revision: int64(hour), Size: backupSize, Digest: digest.FromString(content).String()}
	check(t, backup.Directory(p.host.Directory).Receive(t.Context(), info, func(w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	}))
	return filepath.Join(p.host.Directory, info.Name+".backup")
}

func (p *controlPlane) server() server {
	return server{address: "cp:10270", dial: func(ctx context.Context) (net.Conn, error) {
		if p.down {
			return nil, errors.New("connection refused")
		}
		client, conn := net.Pipe()
		go func() {
			_ = Serve(ctx, conn, p.host) // the client sees the error
			_ = conn.Close()
		}()
		return client, nil
	}}
}

// worker is a holder whose disk has room for a number of backups, and a margin of three more.
type worker struct {
	holder
	fits int
}

func newWorker(t *testing.T, planes ...*controlPlane) *worker {
	w := &worker{holder: holder{dir: backup.Directory(t.TempDir())}, fits: 100}
	w.room = func() (room, error) {
		held, err := w.dir.List(t.Context())
		return room{beforeEviction: int64(w.fits+3-len(held)) * backupSize, margin: 3 * backupSize}, err
	}
	for _, p := range planes {
		w.servers = append(w.servers, p.server())
	}
	return w
}

// expect runs an update, and checks its error and the hours of the copies, newest first.
func (w *worker) expect(t *testing.T, hours, failure string) {
	t.Helper()
	err := w.update(t.Context())
	if (err != nil) != (failure != "") || (err != nil && !strings.Contains(err.Error(), failure)) {
		t.Errorf("update() = %v, want %q", err, failure)
	}

	held, err := w.dir.List(t.Context())
	check(t, err)
	var got []string
	for _, i := range backup.Newest(held) {
		got = append(got, fmt.Sprint(i.Revision))
	}
	files, err := os.ReadDir(string(w.dir))
	check(t, err)
	if strings.Join(got, " ") != hours || len(files) != 2*len(held) {
		t.Errorf("the worker has the copies %v in %d files, want %q", got, len(files), hours)
	}
}

func TestWorkerCopiesTheNewestOfAllControlPlanes(t *testing.T) {
	first, second := newControlPlane(t), newControlPlane(t)
	w := newWorker(t, first, second)
	w.expect(t, "", "")

	first.take(t, 1)
	second.take(t, 2)
	w.expect(t, "2", "")

	second.down = true
	w.expect(t, "2", "")
	for hour := 22; hour < 30; hour++ {
		first.take(t, hour)
		check(t, w.update(t.Context()))
	}
	w.expect(t, "29 28 27 23", "") // and the last of the previous day
}

func TestCorruptBackupIsNotKept(t *testing.T) {
	for content, failure := range map[string]string{
		"short": "its digest is", strings.Repeat("x", backupSize+1): "larger than its metadata",
	} {
		first, second := newControlPlane(t), newControlPlane(t)
		check(t, os.WriteFile(first.take(t, 2), []byte(content), 0o600))
		w := newWorker(t, first, second)
		w.expect(t, "", failure)

		second.take(t, 1)
		w.expect(t, "1", "")
	}
}

func TestCopiesStayOutOfTheReserve(t *testing.T) {
	plane := newControlPlane(t)
	w := newWorker(t, plane)
	w.fits = 2
	for hour := 1; hour <= 3; hour++ {
		plane.take(t, hour)
		check(t, w.update(t.Context()))
	}
	w.expect(t, "3 2", "")

	// The last copy makes room for a new one, but does not go in vain.
	w.fits = 1
	plane.take(t, 4)
	w.expect(t, "4", "")
	w.fits = 0
	plane.take(t, 5)
	w.expect(t, "4", "the disk is too full")

	// Close to an eviction, it is kept only while it may be all that is left.
	w.fits = -2
	plane.down = true
	w.expect(t, "4", "connection refused")
	plane.down = false
	w.expect(t, "", "the disk is too full")

	w.fits = 1
	w.expect(t, "5", "")
}

func TestServerSendsOnlyBackups(t *testing.T) {
	plane := newControlPlane(t)
	check(t, os.WriteFile(filepath.Join(filepath.Dir(plane.host.Directory), "other.backup"), nil, 0o600))
	_, err := plane.server().exchange(t.Context(), request{Name: "../other"}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "not a valid backup name") {
		t.Errorf("requesting a path returned %v, want a refusal", err)
	}
}

func TestEvictionThreshold(t *testing.T) {
	const size = 100 << 30
	for config, wantGiB := range map[string]int64{
		"maxPods: 110":                                                15,
		"evictionHard: {memory.available: 90Gi}":                      15,
		"evictionHard: {nodefs.available: 25%}":                       25,
		"evictionSoft: {imagefs.available: 30Gi}":                     30,
		"evictionHard: {nodefs.available: 5%, imagefs.available: 5%}": 5,
		"evictionHard: {nodefs.available: 200Gi}":                     15,
		"evictionHard: {imagefs.available: 100%}":                     10,
	} {
		if got, err := evictionThreshold([]byte(config), size); err != nil || got != wantGiB<<30 {
			t.Errorf("evictionThreshold(%q) = %d, %v; want %d GiB", config, got, err, wantGiB)
		}
	}
}
