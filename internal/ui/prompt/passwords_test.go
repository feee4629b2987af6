package prompt

import (
	"context"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/ssh"
)

func TestTypedPasswords(t *testing.T) {
	typed := []string{"gate", "typo", "one", "two", "", "a", "b", "c"}
	p := typedPasswords{worked: map[ssh.Account][]byte{}, ask: func(context.Context, string) ([]byte, error) {
		next := typed[0]
		typed = typed[1:]
		return []byte(next), nil
	}}
	for _, c := range []struct{ host, user, right, gets string }{
		{"bastion", "ops", "gate", "gate"},
		{"m1", "ops", "one", "typo one"},
		{"m2", "ops", "one", "one"},
		{"m3", "ops", "two", "one two"},
		{"skipped", "root", "unknown", ""},
		{"m5", "root", "unknown", "a b c"},
	} {
		var got []string
		err := p.login(t.Context(), ssh.Account{Host: c.host, User: c.user, Bastion: c.host == "bastion"},
			func(password []byte) error {
				got = append(got, string(password))
				if string(password) != c.right {
					return ssh.ErrWrongPassword
				}
				return nil
			})
		if strings.Join(got, " ") != c.gets || (err != nil) != (c.right == "unknown") {
			t.Errorf("%s got %q, not %q: %v", c.host, got, c.gets, err)
		}
	}
}
