package gather

import (
	"maps"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestCloudInitWritesHosts(t *testing.T) {
	const main, more, instance = "/etc/cloud/cloud.cfg", "/etc/cloud/cloud.cfg.d/", "/var/lib/cloud/instance/"
	const user, vendor, dynamic = instance + "cloud-config.txt", instance + "vendor-cloud-config.txt",
		instance + "vendor2-cloud-config.txt"
	const debian, redhat = "/etc/cloud/templates/hosts.debian.tmpl", "/etc/cloud/templates/hosts.redhat.tmpl"
	for _, c := range []struct {
		name     string
		files    map[string]string
		want     string
		template string
	}{
		{"no cloud-init", nil, "", ""},
		{"not set", map[string]string{main: "users:\n- default\n"}, "", ""},
		{"a comment", map[string]string{main: "# manage_etc_hosts: true\n"}, "", ""},
		{"true", map[string]string{main: "x: y\nmanage_etc_hosts: True # as ever\n"},
			main + ": manage_etc_hosts: true", debian},
		{"yes", map[string]string{main: "manage_etc_hosts: yes\n"}, main + ": manage_etc_hosts: yes",
			debian},
		{"on", map[string]string{main: "manage_etc_hosts: On\n"}, main + ": manage_etc_hosts: on", debian},
		{"1", map[string]string{main: "manage_etc_hosts: 1\n"}, main + ": manage_etc_hosts: 1",
			debian},
		{"template", map[string]string{main: "", more + "90_x.cfg": "manage_etc_hosts: 'template'\n"},
			more + "90_x.cfg: manage_etc_hosts: template", debian},
		{"localhost only", map[string]string{main: "manage_etc_hosts: localhost\n"}, "", ""},
		{"the last setting wins", map[string]string{main: "manage_etc_hosts: true\n",
			more + "90_x.cfg": "manage_etc_hosts: false\n"}, "", ""},
		{"not a .cfg file", map[string]string{main: "", more + "x.cfg.bak": "manage_etc_hosts: true\n"}, "", ""},
		{"user data", map[string]string{main: "manage_etc_hosts: false\n",
			user: "#cloud-config\nmanage_etc_hosts: true\n"},
			user + ": manage_etc_hosts: true", debian},
		{"vendor data", map[string]string{main: "", vendor: "manage_etc_hosts: true\n"},
			vendor + ": manage_etc_hosts: true", debian},
		{"dynamic vendor data", map[string]string{main: "", vendor: "manage_etc_hosts: false\n",
			dynamic: "manage_etc_hosts: true\n"},
			dynamic + ": manage_etc_hosts: true", debian},
		{"user data overrides vendor data", map[string]string{main: "", dynamic: "manage_etc_hosts: true\n",
			user: "manage_etc_hosts: false\n"}, "", ""},
		{"off", map[string]string{main: "manage_etc_hosts: true\n", "/etc/cloud/cloud-init.disabled": ""}, "", ""},
		{"another family", map[string]string{main: "manage_etc_hosts: true\n",
			"/etc/os-release": "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n"},
			main + ": manage_etc_hosts: true", redhat},
		{"no template", map[string]string{main: "manage_etc_hosts: true\n", "/etc/os-release": "ID=other\n"},
			main + ": manage_etc_hosts: true", ""},
	} {
		files := map[string]string{"/etc/os-release": "ID=debian\n", debian: "", redhat: ""}
		maps.Copy(files, c.files)
		if f := gather(t, files); f.WritesHosts != c.want || f.HostsTemplate != c.template {
			t.Errorf("%s: setting %q, template %q; want %q, %q", c.name, f.WritesHosts, f.HostsTemplate, c.want, c.template)
		}
	}
}

// Templates are named after cloud-init's family for the distribution.
func TestFamilies(t *testing.T) {
	for _, c := range []struct {
		id   string
		like []string
		want string
	}{
		{"debian", nil, "debian"}, {"ubuntu", []string{"debian"}, "debian"}, {"linuxmint", []string{"ubuntu", "debian"},
			"debian"},
		{"rhel", []string{"fedora"}, "redhat"}, {"almalinux", []string{"rhel", "centos", "fedora"}, "redhat"},
		{"fedora", nil, "redhat"},
		{"amzn", []string{"fedora"}, "redhat"}, {"opensuse-leap", []string{"suse", "opensuse"}, "suse"}, {"sles",
			[]string{"suse"}, "suse"},
		{"azurelinux", []string{"fedora"}, "azurelinux"}, {"openEuler", nil, "openeuler"}, {"photon", nil, "photon"},
		{"arch", nil, "arch"},
	} {
		if got := cloudInitFamily(facts.OS{ID: c.id, Like: c.like}); got != c.want {
			t.Errorf("family of %s (like %q) = %s; want %s", c.id, c.like, got, c.want)
		}
	}
}
