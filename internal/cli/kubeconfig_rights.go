package cli

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/access"
)

const (
	// adminsGroup has full access: "kubewright apply" binds it to cluster-admin, as kubeadm does.
	adminsGroup = "kubeadm:cluster-admins"
	// mastersGroup bypasses authorization, so its members' access cannot be revoked.
	mastersGroup = "system:masters"
)

const (
	// maxSubjectName limits the name of a user, group or role, in bytes.
	maxSubjectName = 253
	// maxRepeats limits the number of groups and of namespaces in one credential.
	maxRepeats = 20
)

// addRole adds the flags that give a credential a role binding of its own.
func (k *kubeconfigFlags) addRole(c *cobra.Command) {
	c.Flags().StringVar(&k.role, "role", "",
		"role to grant: view, edit, admin, cluster-admin, or your own ClusterRole or Role")
	c.Flags().StringArrayVarP(&k.namespaces, "namespace", "n", nil,
		"grant the role only in this namespace; may be repeated (default: the whole cluster)")
}

// checkRights validates the flags that name the user and the permissions. An empty value is an error and never means
// the default, because it may come from an unset variable, and the default is full access.
func (k *kubeconfigFlags) checkRights(c *cobra.Command) error {
	hasRole := c.Flags().Changed("role")
	switch {
	case hasRole && len(k.groups) > 0:
		return cmdline.Usagef("--role and --group cannot be combined, because a group's permissions cannot be revoked")
	case !hasRole && len(k.namespaces) > 0:
		return cmdline.Usagef("--namespace needs --role, for example --role edit")
	case len(k.groups)+len(k.namespaces) > maxRepeats:
		return cmdline.Usagef("--group and --namespace can be repeated at most %d times", maxRepeats)
	}

	if err := k.checkUser(c); err != nil {
		return err
	}
	if strings.ContainsAny(k.role, "/%,") {
		return cmdline.Usagef("--role %q: expected the name of one role, such as edit", k.role)
	}
	if hasRole {
		if err := checkSubjectName("--role", k.role); err != nil {
			return err
		}
	}
	for _, namespace := range k.namespaces {
		if len(validation.IsDNS1123Label(namespace)) > 0 {
			return cmdline.Usagef("--namespace %q: expected the name of one namespace; repeat the flag for more",
				namespace)
		}
	}
	for _, group := range k.groups {
		if err := checkGroup(group); err != nil {
			return err
		}
	}
	return nil
}

// checkUser refuses a name that would get more permissions than the command line states.
func (k *kubeconfigFlags) checkUser(c *cobra.Command) error {
	if err := checkSubjectName("--user", k.user); err != nil {
		return err
	}
	switch {
	case len(k.groups) > 0 || !c.Flags().Changed("user"):
		return nil
	case c.Flag("role") == nil: // kubectl
		return cmdline.Usagef("--user %s needs --group; without both, you have full access under your own name", k.user)
	case !c.Flags().Changed("role"):
		return cmdline.Usagef("--user %s needs --role or --group: add \"--role edit --namespace NAME\" for one "+
			"namespace, or \"--role %s\" for full access", k.user, access.AdminRole)
	case strings.HasPrefix(k.user, "system:"):
		return cmdline.Usagef("--user %s: names that start with \"system:\" can have permissions of their own, "+
			"which cannot be revoked; choose another name", k.user)
	}
	return nil
}

func checkGroup(group string) error {
	switch {
	case group == mastersGroup:
		return cmdline.Usagef("--group %s: the API server does not sign certificates for this group, because RBAC "+
			"cannot restrict its members; for full access, use %s", mastersGroup, adminsGroup)
	case strings.HasPrefix(group, access.Prefix):
		return cmdline.Usagef("--group %s belongs to another credential; use --role", group)
	}
	return checkSubjectName("--group", group)
}

func checkSubjectName(flag, name string) error {
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	switch {
	case name == "":
		return cmdline.Usagef("%s must not be empty", flag)
	case len(name) > maxSubjectName || !utf8.ValidString(name) || strings.ContainsFunc(name, isUnprintable):
		return cmdline.Usagef("%s %q: expected at most %d bytes of printable text", flag, name, maxSubjectName)
	}
	return nil
}

// newCredential returns the credential that the flags ask for, with a new ID. The default is an administrator's.
func (k *kubeconfigFlags) newCredential() access.Credential {
	c := access.Credential{ID: access.NewID(), User: k.user, Groups: k.groups}
	if len(k.groups) == 0 {
		c.Role = cmp.Or(k.role, access.AdminRole)
		c.Namespaces = lists.AppendNew(nil, k.namespaces...)
	}
	return c
}

// testCommand returns kubectl arguments that succeed with the permissions that the flags grant.
func (k *kubeconfigFlags) testCommand() string {
	c := k.newCredential()
	if (c.Role == access.AdminRole && len(c.Namespaces) == 0) || slices.Contains(c.Groups, adminsGroup) {
		return "get nodes"
	}
	return "auth can-i --list" // every authenticated user may run this
}
