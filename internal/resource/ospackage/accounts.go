package ospackage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// accounts are names of users and groups of the system.
type accounts struct{ Users, Groups []string }

// noteAccounts remembers the accounts that are there before packages are installed.
func (j *job) noteAccounts() error {
	now, err := readAccounts(j.env)
	if err != nil {
		return err
	}
	j.record.Before = cmp.Or(j.record.Before, &now)
	return j.save()
}

// settleAccounts notes those that came since, unless no package was on its way.
func (j *job) settleAccounts() error {
	r := &j.record
	now, err := readAccounts(j.env)
	if err != nil {
		return err
	}
	if r.Before != nil && len(r.Brought) > 0 {
		r.Users = append(r.Users, without(now.Users, slices.Concat(r.Before.Users, r.Users))...)
		r.Groups = append(r.Groups, without(now.Groups, slices.Concat(r.Before.Groups, r.Groups))...)
	}
	r.Before = nil
	return nil
}

// removeAccounts removes those that came, once all packages are gone: which of them an account is for is not known.
func (j *job) removeAccounts(ctx context.Context) error {
	if len(j.record.Brought) > 0 {
		return nil
	}
	const noSuchAccount = 6 // userdel(8), groupdel(8)
	for i, name := range slices.Concat(j.record.Users, j.record.Groups) {
		del := "userdel"
		if i >= len(j.record.Users) {
			del = "groupdel"
		}
		if out, err := run(ctx, j.env, del, name); err != nil && out.Code != noSuchAccount {
			j.env.Tell(fmt.Sprintf("the account %s stays: %v", name, err))
		}
	}
	j.record.Users, j.record.Groups = nil, nil
	return ctx.Err()
}

// maxSystemAccount is the highest number that Debian gives to what packages make (policy 9.2.2; 1000 and above are
// people).
const maxSystemAccount = 999

func readAccounts(env *resource.Env) (accounts, error) {
	users, err := systemNames(env, "/etc/passwd")
	if err != nil {
		return accounts{}, err
	}
	groups, err := systemNames(env, "/etc/group")
	return accounts{users, groups}, err
}

// systemNames are the names in passwd(5) or group(5) with numbers of the system's.
func systemNames(env *resource.Env, file string) ([]string, error) {
	f, err := files.ReadText(env, file)
	if err != nil {
		return nil, err
	}
	var names []string
	for line := range strings.Lines(f.Text) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) > 2 {
			if n, err := strconv.Atoi(f[2]); err == nil && n <= maxSystemAccount {
				names = append(names, f[0])
			}
		}
	}
	return names, nil
}
