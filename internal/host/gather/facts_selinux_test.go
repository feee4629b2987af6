package gather

import "testing"

func TestContainerPolicy(t *testing.T) {
	const (
		contexts = "/etc/selinux/default/contexts/files/file_contexts"
		rule     = "/var/lib/containerd(/.*)?\tsystem_u:object_r:container_var_lib_t:s0\n"
	)
	for _, c := range []struct{ name, enforce, rules, want string }{
		{"with rules for containers", "0", rule, contexts},
		{"without", "1", "/var/lib(/.*)?\tsystem_u:object_r:var_lib_t:s0\n", ""},
		{"SELinux is off", "", rule, ""},
	} {
		f := gather(t, map[string]string{"/sys/fs/selinux/enforce": c.enforce, contexts: c.rules,
			"/etc/selinux/config": "# SELINUXTYPE=mls\nSELINUXTYPE=default\nSETLOCALDEFS=0\n"})
		if f.ContainerPolicy != c.want {
			t.Errorf("%s: got %q, want %q", c.name, f.ContainerPolicy, c.want)
		}
	}
}

func TestSELinuxEnforcesNowOrAfterBoot(t *testing.T) {
	for _, c := range []struct {
		enforce, config string
		want            bool
	}{
		{"1", "SELINUX=permissive\n", true},
		{"0", "# SELINUX=disabled\nSELINUX=Enforcing\r\nSELINUXTYPE=targeted\n", true},
		{"0", "# SELINUX=enforcing\nSELINUX=permissive\n", false},
		{"", "SELINUX=enforcing\n", false}, // turned off on the kernel's command line
	} {
		f := gather(t, map[string]string{"/sys/fs/selinux/enforce": c.enforce, selinuxConfig: c.config})
		if got := f.EnforcesSELinux(); got != c.want {
			t.Errorf("enforce %q, configuration %q: EnforcesSELinux() = %t, want %t", c.enforce, c.config, got, c.want)
		}
	}
}
