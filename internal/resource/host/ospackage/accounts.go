package ospackage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// accounts holds the names of system users and groups.
type accounts struct{ Users, Groups []string }

// noteAccounts records the accounts that exist before packages are installed.
func (j *job) noteAccounts() error {
	current, err := readAccounts(j.env)
	if err != nil {
		return err
	}
	j.record.Before = cmp.Or(j.record.Before, &current)
	return j.save()
}

// settleAccounts records the accounts created since noteAccounts, provided that any package was being installed.
func (j *job) settleAccounts() error {
	r := &j.record
	current, err := readAccounts(j.env)
	if err != nil {
		return err
	}
	if r.Before != nil && len(r.Brought) > 0 {
		r.Users = append(r.Users, without(current.Users, slices.Concat(r.Before.Users, r.Users))...)
		r.Groups = append(r.Groups, without(current.Groups, slices.Concat(r.Before.Groups, r.Groups))...)
	}
	r.Before = nil
	return nil
}

// removeAccounts removes the accounts that packages created. It does so only once all those packages are removed,
// because it is unknown which account belongs to which package.
func (j *job) removeAccounts(ctx context.Context) error {
	if len(j.record.Brought) > 0 {
		return nil
	}

	const noSuchAccount = 6 // userdel(8), groupdel(8)
	for i, name := range slices.Concat(j.record.Users, j.record.Groups) {
		command := "userdel"
		if i >= len(j.record.Users) {
			command = "groupdel"
		}
		if out, err := run(ctx, j.env, command, name); err != nil && out.Code != noSuchAccount {
			j.env.ReportProgress(fmt.Sprintf("cannot remove account %s: %v", name, err))
		}
	}

	j.record.Users = nil
	j.record.Groups = nil
	return ctx.Err()
}

// maxSystemAccount is the highest ID that Debian assigns to accounts created by packages (Debian policy 9.2.2). Regular
// users start at 1000.
const maxSystemAccount = 999

func readAccounts(env *resource.Env) (accounts, error) {
	users, err := systemNames(env, "/etc/passwd")
	if err != nil {
		return accounts{}, err
	}
	groups, err := systemNames(env, "/etc/group")
	return accounts{Users: users, Groups: groups}, err
}

// systemNames returns the names in passwd(5) or group(5) that have system IDs.
func systemNames(env *resource.Env, file string) ([]string, error) {
	f, err := files.ReadText(env, file)
	if err != nil {
		return nil, err
	}

	var names []string
	for line := range strings.Lines(f.Text) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) > 2 { // NAME:PASSWORD:ID:…
			if id, err := strconv.Atoi(fields[2]); err == nil && id <= maxSystemAccount {
				names = append(names, fields[0])
			}
		}
	}
	return names, nil
}
