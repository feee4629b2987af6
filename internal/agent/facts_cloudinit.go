package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/facts"
)

// clouds is where cloud-init keeps what the cloud gave the machine: data of the vendor, and of the user, which count
// more than its own settings, the last one most (_get_instance_configs in cloudinit/helpers.py).
var clouds = []string{
	"/var/lib/cloud/instance/vendor-cloud-config.txt",
	"/var/lib/cloud/instance/vendor2-cloud-config.txt",
	"/var/lib/cloud/instance/cloud-config.txt",
}

// writesHosts says where cloud-init is told to rewrite /etc/hosts at each boot, and of which template it does so;
// neither if it is not told to. The template is empty if none is found.
func (g *gathering) writesHosts(os facts.OS) (said, template string) {
	const dir = "/etc/cloud/cloud.cfg.d"
	if !g.there("/etc/cloud/cloud.cfg") || g.there("/etc/cloud/cloud-init.disabled") {
		return "", ""
	}
	files := []string{"/etc/cloud/cloud.cfg"}
	more, err := g.env.Files.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.note(fmt.Errorf("listing %s: %w", dir, err))
	}
	for _, name := range more {
		if strings.HasSuffix(name, ".cfg") {
			files = append(files, dir+"/"+name)
		}
	}
	for _, file := range append(files, clouds...) {
		for line := range strings.Lines(g.text(file)) {
			value, ok := strings.CutPrefix(line, "manage_etc_hosts:")
			if !ok {
				continue
			}
			value, _, _ = strings.Cut(value, "#")
			value = strings.ToLower(strings.Trim(strings.TrimSpace(value), `"'`))
			said = ""
			// With "localhost" it changes but the line of the machine's own name.
			if slices.Contains([]string{"true", "yes", "on", "1", "template"}, value) {
				said = file + ": manage_etc_hosts: " + value
			}
		}
	}
	if said == "" {
		return "", ""
	}
	template = "/etc/cloud/templates/hosts." + family(os) + ".tmpl"
	if !g.there(template) {
		template = ""
	}
	return said, template
}

// ownFamilies are distributions that are families of their own for cloud-init, though they are like others, by their ID
// in os-release(5).
var ownFamilies = map[string]string{
	"azurelinux": "azurelinux", "mariner": "mariner", "openEuler": "openeuler", "opencloudos": "OpenCloudOS",
	"photon": "photon",
}

// family of a distribution as cloud-init names it (osfamily in cloudinit/distros).
func family(os facts.OS) string {
	if own := ownFamilies[os.ID]; own != "" {
		return own
	}
	for _, id := range append([]string{os.ID}, os.Like...) {
		switch id {
		case "debian", "ubuntu":
			return "debian"
		case "rhel", "fedora", "centos":
			return "redhat"
		case "suse", "opensuse", "sles":
			return "suse"
		}
	}
	return os.ID
}
