package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// Limits for a command that prints a password or a decrypted file.
const (
	commandTime      = time.Minute
	maxCommandOutput = 16 * limited.MiB
)

// Command prepares a command from the cluster file in dir. Like other paths, the program's may start with ~/.
func Command(ctx context.Context, command []string, dir string) *exec.Cmd {
	program := command[0]
	if strings.HasPrefix(program, "~/") {
		program = Resolve(dir, program)
	}
	cmd := exec.CommandContext(ctx, program, command[1:]...)
	cmd.Dir = dir
	return cmd
}

// commandOutput runs a command from the cluster file in dir, and returns its output. Errors never include the output.
func commandOutput(ctx context.Context, command []string, dir string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, commandTime, fmt.Errorf("timed out after %s", commandTime))
	defer cancel()

	cmd := Command(ctx, command, dir)
	out := &limited.Buffer{Limit: maxCommandOutput}
	cmd.Stdout = out
	cmd.Stderr = os.Stderr          // the command may prompt the user
	cmd.WaitDelay = 5 * time.Second // a child of the command may keep its output open
	switch err := cmd.Run(); {
	case out.Full:
		return nil, fmt.Errorf("the output of %s is %w", command[0], limited.TooLargeError{Limit: out.Limit})
	case err != nil:
		return nil, fmt.Errorf("running %s: %w", command[0], cmp.Or(context.Cause(ctx), err))
	}
	return out.Content, nil
}

// secretFiles reads the files that may be encrypted, for the cluster file in dir. Plain text stays in memory.
type secretFiles struct {
	decrypt.Decrypter
	dir string
}

// newSecretFiles returns a reader for files that may be encrypted. It runs the decryption command at most once for each
// file, and is not safe for concurrent use.
func newSecretFiles(ctx context.Context, d v1alpha1.Decryption, dir string) secretFiles {
	results := map[string]func() ([]byte, error){} // by absolute path; each function remembers its first result
	decryptOnce := func(path string) ([]byte, error) {
		path, err := filepath.Abs(path) // the command runs in dir, and must not mistake the path for a flag
		if err != nil {
			return nil, err
		}
		if results[path] == nil {
			results[path] = sync.OnceValues(func() ([]byte, error) {
				return commandOutput(ctx, append(slices.Clip(d.Command), path), dir)
			})
		}
		return results[path]()
	}
	return secretFiles{dir: dir, Decrypter: decrypt.Decrypter{Decryption: d, Run: decryptOnce}}
}

// read returns the plain text of a file, and reports whether the file is encrypted.
func (s secretFiles) read(name string) (plain []byte, encrypted bool, err error) {
	path := Resolve(s.dir, name)
	content, err := readRegular(path, MaxFile)
	if err != nil {
		return nil, false, err
	}
	plain, encrypted, err = s.Open(path, content)
	if len(plain) > MaxFile {
		plain = nil
		err = limited.TooLargeError{Limit: MaxFile}
	}
	return plain, encrypted, inField(name, err)
}

// userFile returns an entry of files with its content. Plans show world-readable files, so those must not be encrypted.
func (s secretFiles) userFile(f File) (File, error) {
	plain, encrypted, err := s.read(f.Source)
	if err != nil {
		return f, err
	}

	f.Decrypted = encrypted
	if encrypted && f.Permissions()&0o004 != 0 {
		return f, fmt.Errorf("%s is encrypted, but every user of the hosts could read %s; set mode: 0600", f.Source,
			f.Path)
	}
	f.Content = plain
	f.HasPrivateKey = redact.HasPrivateKey(plain)
	return f, nil
}

// readPlain reads a file that cannot be encrypted, because every command needs it.
func readPlain(path string, limit limited.Size) ([]byte, error) {
	content, err := readRegular(path, limit)
	if decrypt.IsSOPS(content) {
		return nil, fmt.Errorf("%s is encrypted with SOPS, but this field needs a plain file", path)
	}
	return content, err
}
