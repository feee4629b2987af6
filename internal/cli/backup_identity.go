package cli

import (
	"errors"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/prompt"
)

// readKeyFile reads the file of --identity, which holds backup keys or an SSH private key. An empty path gives no keys.
// passphrase is called when a protected SSH key is first used.
func readKeyFile(path string, passphrase func(file string) ([]byte, error)) (backup.KeyFile, error) {
	if path == "" {
		return backup.KeyFile{}, nil
	}
	content, err := limited.ReadFile(path, limited.Key)
	if err != nil {
		return backup.KeyFile{}, cmdline.Usage(err)
	}

	if backup.IsSSHKey(content) {
		identity, err := backup.SSHIdentity(content, func() ([]byte, error) { return passphrase(path) })
		if err != nil {
			return backup.KeyFile{}, cmdline.Usagef("%s cannot decrypt backups: %w", path, err)
		}
		return backup.KeyFile{Identities: []age.Identity{identity}, SSH: true}, nil
	}
	if backup.SSHFingerprint(string(content)) != "" {
		return backup.KeyFile{}, cmdline.Usagef("%s is an SSH public key; pass the file of its private key, because "+
			"ssh-agent cannot decrypt", path)
	}

	keys, err := backup.ParseKeyFile(content)
	if err != nil {
		return keys, cmdline.Usagef("%s: %w", path, err)
	}
	return keys, nil
}

// passphrase returns a function that prompts for the passphrase of an SSH key. The session may be nil.
func (s *clusterSession) passphrase(c *cobra.Command) func(file string) ([]byte, error) {
	return func(file string) ([]byte, error) {
		if !consoleOf(c).Interactive() {
			return nil, errors.New(file + ` is protected by a passphrase; run the command on a terminal, or pass a ` +
				`copy from which "ssh-keygen -p" has removed it`)
		}
		if s != nil {
			return prompt.New(consoleOf(c), s.view).Passphrase(c.Context(), file)
		}
		view := ui.Options{Plain: true}.New(c.ErrOrStderr())
		defer view.Close()
		return prompt.New(consoleOf(c), view).Passphrase(c.Context(), file)
	}
}
