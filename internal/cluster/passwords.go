package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Passwords returns the passwords and secret keys that Load has read, so that they can be removed from output.
func (c *Cluster) Passwords() []string {
	all := []string{c.StatisticsPassword, c.MonitoringPassword}
	all = slices.AppendSeq(all, maps.Values(c.ProxyPasswords))
	all = slices.AppendSeq(all, maps.Values(c.RegistryPasswords))
	for _, r := range c.Registries {
		all = append(all, r.Password)
	}
	for _, s := range c.Stores {
		all = append(all, s.SecretKey, s.Token, s.ProxyPassword)
	}
	return slices.DeleteFunc(all, func(password string) bool { return password == "" })
}

// password returns a password of an input, or "" if the input is not selected or the password cannot be read.
func (l *loader) password(ctx context.Context, input Inputs, field string, c v1alpha1.Credentials) (password string) {
	source := fmt.Sprintf("%q %q %q", c.PasswordFile, c.PasswordEnv, c.PasswordCommand)
	if l.passwords[source] == nil {
		l.passwords[source] = sync.OnceValues(func() (string, error) { return ReadPassword(ctx, c, l.dir) })
	}
	l.read(input, func() (err error) {
		password, err = l.passwords[source]()
		return inField(field, err)
	})
	return password
}

// commandTime is the timeout for a command that prints a password.
const commandTime = time.Minute

// ReadPassword reads a password from the file, environment variable or command that c specifies. Errors never include
// the password.
func ReadPassword(ctx context.Context, c v1alpha1.Credentials, dir string) (string, error) {
	var secret []byte
	switch {
	case c.PasswordFile != "":
		content, err := readFile(dir, c.PasswordFile)
		if err != nil {
			return "", err
		}
		secret = content
	case c.PasswordEnv != "":
		value, set := os.LookupEnv(c.PasswordEnv)
		if !set {
			return "", fmt.Errorf("the environment variable %s is not set", c.PasswordEnv)
		}
		secret = []byte(value)
	case len(c.PasswordCommand) > 0:
		ctx, cancel := context.WithTimeout(ctx, commandTime)
		defer cancel()
		cmd := exec.CommandContext(ctx, c.PasswordCommand[0], c.PasswordCommand[1:]...)
		cmd.Dir = dir
		cmd.Stderr = os.Stderr // the command may prompt the user
		// A child of the command may keep its output open.
		cmd.WaitDelay = 5 * time.Second
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("running %s: %w", c.PasswordCommand[0], err)
		}
		secret = out
	}
	s := strings.TrimRight(string(secret), "\r\n")
	if s == "" {
		return "", errors.New("the password is empty")
	}
	return s, nil
}
