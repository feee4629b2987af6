package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Passwords returns the passwords and secret keys that Load has read, so that they can be removed from output.
func (c *Cluster) Passwords() []string {
	all := []string{c.StatisticsPassword, c.MonitoringPassword, c.HeartbeatURL}
	all = slices.AppendSeq(all, maps.Values(c.ProxyPasswords))
	all = slices.AppendSeq(all, maps.Values(c.RegistryPasswords))
	all = slices.AppendSeq(all, maps.Values(c.BGPPasswords))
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
		l.passwords[source] = sync.OnceValues(func() (string, error) { return l.secrets.password(ctx, c) })
	}
	l.read(input, func() (err error) {
		password, err = l.passwords[source]()
		return inField(field, err)
	})
	return password
}

// ReadPassword reads a password from the file, environment variable or command that c specifies. Errors never include
// the password.
func ReadPassword(ctx context.Context, c v1alpha1.Credentials, d v1alpha1.Decryption, dir string) (string, error) {
	return newSecretFiles(ctx, d, dir).password(ctx, c)
}

// password reads a password from the file, environment variable or command that c specifies, and removes trailing line
// breaks. An empty password is an error.
func (s secretFiles) password(ctx context.Context, c v1alpha1.Credentials) (string, error) {
	var secret []byte
	switch {
	case c.PasswordFile != "":
		content, _, err := s.read(c.PasswordFile)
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
		out, err := commandOutput(ctx, c.PasswordCommand, s.dir)
		if err != nil {
			return "", err
		}
		secret = out
	}

	password := strings.TrimRight(string(secret), "\r\n")
	if password == "" {
		return "", errors.New("the password is empty")
	}
	return password, nil
}
