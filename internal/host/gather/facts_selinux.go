package gather

import (
	"regexp"
	"strings"
)

const selinuxConfig = "/etc/selinux/config"

var (
	selinuxPolicyName = regexp.MustCompile(`(?m)^[ \t]*SELINUXTYPE=[ \t]*([\w-]{1,64})\s*$`)
	selinuxMode       = regexp.MustCompile(`(?m)^SELINUX=[ \t]*([A-Za-z]{1,16})`)
)

// selinuxAtBoot returns the mode that SELinux's configuration sets, in lower case, or "" if it sets none.
func (g *gatherer) selinuxAtBoot() string {
	m := selinuxMode.FindStringSubmatch(g.text(selinuxConfig))
	if m == nil {
		return ""
	}
	return strings.ToLower(m[1])
}

// containerPolicy returns the path of the SELinux policy's file_contexts, or "" if the policy has no rules for
// containers. The file lxc_contexts proves nothing: policies without such rules have it too.
func (g *gatherer) containerPolicy() string {
	name := "targeted" // the default of libselinux
	if m := selinuxPolicyName.FindStringSubmatch(g.text(selinuxConfig)); m != nil {
		name = m[1]
	}
	contexts := "/etc/selinux/" + name + "/contexts/files/file_contexts"
	if !strings.Contains(g.text(contexts), ":container_var_lib_t:") {
		return ""
	}
	return contexts
}
