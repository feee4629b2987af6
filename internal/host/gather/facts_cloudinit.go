package gather

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// cloudConfigs lists the files in which cloud-init stores the vendor data and user data from the cloud. They override
// its own settings, and later files take precedence (_get_instance_configs in cloudinit/helpers.py).
var cloudConfigs = []string{
	"/var/lib/cloud/instance/vendor-cloud-config.txt",
	"/var/lib/cloud/instance/vendor2-cloud-config.txt",
	"/var/lib/cloud/instance/cloud-config.txt",
}

// writesHosts returns the setting that makes cloud-init rewrite /etc/hosts at each boot, and the template that it uses.
// Both are empty if cloud-init does not do that; the template is also empty if it is not found.
func (g *gatherer) writesHosts(os facts.OS) (source, template string) {
	if !g.exists("/etc/cloud/cloud.cfg") || g.exists("/etc/cloud/cloud-init.disabled") {
		return "", ""
	}

	file, value := g.manageEtcHosts()
	// With "localhost", cloud-init changes only the line for the host's own name.
	if !slices.Contains([]string{"true", "yes", "on", "1", "template"}, value) {
		return "", ""
	}

	template = "/etc/cloud/templates/hosts." + cloudInitFamily(os) + ".tmpl"
	if !g.exists(template) {
		template = ""
	}
	return file + ": manage_etc_hosts: " + value, template
}

// manageEtcHosts returns the last cloud-init file that sets manage_etc_hosts, and the value in lower case.
func (g *gatherer) manageEtcHosts() (setIn, value string) {
	for _, file := range g.cloudInitFiles() {
		for line := range strings.Lines(g.text(file)) {
			if text, ok := strings.CutPrefix(line, "manage_etc_hosts:"); ok {
				text, _, _ = strings.Cut(text, "#")
				value = strings.ToLower(strings.Trim(strings.TrimSpace(text), `"'`))
				setIn = file
			}
		}
	}
	return setIn, value
}

// cloudInitFiles returns cloud-init's configuration files. Later files override earlier ones.
func (g *gatherer) cloudInitFiles() []string {
	const dir = "/etc/cloud/cloud.cfg.d"
	names, err := resource.ListIfExists(g.env, dir)
	if err != nil {
		g.recordError(fmt.Errorf("listing %s: %w", dir, err))
	}

	files := []string{"/etc/cloud/cloud.cfg"}
	for _, name := range names {
		if strings.HasSuffix(name, ".cfg") {
			files = append(files, dir+"/"+name)
		}
	}
	return append(files, cloudConfigs...)
}

// ownFamilies lists, by os-release(5) ID, the distributions that cloud-init treats as separate families although they
// resemble others.
var ownFamilies = map[string]string{
	"azurelinux": "azurelinux", "mariner": "mariner", "openEuler": "openeuler", "opencloudos": "OpenCloudOS",
	"photon": "photon",
}

// cloudInitFamily returns cloud-init's name for a distribution's family (osfamily in cloudinit/distros).
func cloudInitFamily(os facts.OS) string {
	if separate := ownFamilies[os.ID]; separate != "" {
		return separate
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
