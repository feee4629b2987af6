package v1alpha1

import (
	"maps"
	"slices"
	"strings"
	"unicode"
)

// noteControlCharacter records the first forbidden control character in a string field, for checkControlCharacters to
// reject. Many values are written to systemd units and line-based configuration files, where a line break would start a
// new directive. kubelet.config and kubeProxy.config are not checked, because they are always written by an encoder.
func (d *document) noteControlCharacter(field, value string) {
	allowed := ""
	switch {
	case strings.Contains(field, ".passwordCommand["),
		strings.HasPrefix(withoutPool(field), "files[") && strings.HasSuffix(field, ".source"):
		return // these are used only on the workstation, and a command may be a script
	case isRolloutCommand(field), strings.HasPrefix(field, "decryption.command["):
		allowed = "\t\r\n" // an argument may be a shell script
	case field == "addons.coreDNS.corefile",
		strings.HasPrefix(field, "addons.coreDNS.") && strings.HasSuffix(field, ".extraLines"):
		allowed = "\t\r\n"
	case strings.HasPrefix(withoutPool(field), "hostPreparation.sysctls."):
		allowed = "\t" // sysctl(8) prints tabs between numbers
	}

	for _, r := range value {
		if unicode.IsControl(r) && !strings.ContainsRune(allowed, r) {
			if d.controls == nil {
				d.controls = map[string]rune{}
			}
			d.controls[field] = r
			return
		}
	}
}

// checkControlCharacters refuses the fields with control characters that no other check has refused. The message does
// not quote the value, which may be a secret.
func (v *validation) checkControlCharacters() {
	for _, field := range slices.Sorted(maps.Keys(v.controls)) {
		if !v.rejected[field] {
			v.reject(field, "a string without line breaks, tabs or other control characters",
				"it contains the control character %q", v.controls[field])
		}
	}
}
