package server

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os/exec"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Exec runs a user's command. It needs no lock, so that users can investigate a run that hangs.
func (a *server) Exec(ctx context.Context, r *protocol.ExecRequest) (*protocol.ExecReply, error) {
	done, err := a.beginWork() // the agent must not exit before it has killed the command
	if err != nil {
		return nil, err
	}
	defer done()

	env := a.env()
	if err := checkClusterName(env, r.Cluster); err != nil {
		return nil, explainError(resource.BlockedError{Reason: err.Error()})
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	defer context.AfterFunc(a.quit, cancel)()

	// A single word is a shell script. Several are a program and its arguments, which "$@" passes on unchanged.
	args := []string{"-c"}
	if len(r.Command) != 1 {
		args = append(args, `"$@"`, "sh")
	}

	stdout := newHashedTail(r.Keep)
	stderr := newHashedTail(r.Keep)
	output, err := env.Exec.Run(ctx,
		resource.Command{Name: "/bin/sh", Args: append(args, r.Command...), Stdout: stdout, Stderr: stderr})
	timedOut := errors.Is(err, context.DeadlineExceeded)
	// ErrWaitDelay means that the command succeeded, and left a background process that shares its output.
	if err != nil && !timedOut && !errors.Is(err, exec.ErrWaitDelay) {
		return nil, explainError(err)
	}
	return &protocol.ExecReply{Code: output.Code, TimedOut: timedOut, Stdout: stdout.output(),
		Stderr: stderr.output()}, nil
}

// checkClusterName returns an error unless the host belongs to the named cluster, or to none. It gathers no other
// facts, because that can hang on the hosts that users need to investigate.
func checkClusterName(env *resource.Env, name string) error {
	identity, err := readIdentity(env)
	if err != nil {
		return err
	}
	return identity.CheckCluster(name)
}

// readIdentity returns the host's identity, which is empty if the host belongs to no cluster.
func readIdentity(env *resource.Env) (identity facts.Identity, err error) {
	content, err := resource.ReadFile(env, files.IdentityPath)
	if errors.Is(err, fs.ErrNotExist) {
		return identity, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &identity)
	}
	if err != nil {
		return identity, fmt.Errorf("cannot read the host's cluster from %s: %w; check the file with ssh",
			files.IdentityPath, err)
	}
	return identity, nil
}

// hashedTail keeps the end and the digest of a stream of any length.
type hashedTail struct {
	tail limited.Tail
	hash hash.Hash
}

func newHashedTail(keep int) *hashedTail { return &hashedTail{limited.Tail{Keep: keep}, sha256.New()} }

func (w *hashedTail) Write(p []byte) (int, error) { return io.MultiWriter(&w.tail, w.hash).Write(p) }

func (w *hashedTail) output() protocol.ExecOutput {
	return protocol.ExecOutput{Tail: w.tail.Bytes(), Size: w.tail.Size(), Digest: [sha256.Size]byte(w.hash.Sum(nil))}
}
