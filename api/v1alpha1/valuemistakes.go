package v1alpha1

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"
)

// This file refuses values that can be read, but are not what the user meant to write.

// variable matches $NAME and ${NAME}. It does not match a $ inside a word, as in Harbor's user robot$CI, the lowercase
// variables of dnf, or {$NAME}, which CoreDNS expands.
var variable = lazyRegexp(`(?:^|[^\w{])\$([A-Z_][A-Z0-9_]*)\b|\$\{([A-Z_]\w*)\}`)

// maxVariables is the number of variables in one value that are checked.
const maxVariables = 16

// refuseVariables refuses the environment variables in a string field.
func (d *document) refuseVariables(field, value string) {
	if !strings.Contains(value, "$") || strings.ContainsFunc(value, unicode.IsSpace) { // text, such as a Corefile
		return
	}
	if list := parent(field); commandField().MatchString(list) || strings.HasSuffix(list, ".command") {
		return // the command may run a shell, which expands the variable
	}
	for _, m := range variable().FindAllStringSubmatch(value, maxVariables) {
		d.refuseVariable(field, m[1]+m[2]) // only one of the alternatives has matched
	}
}

// addressField matches the paths of the fields that hold an IP address or a DNS name, possibly in a URL or with a port.
var addressField = lazyRegexp(
	`(?i)(address|addresses|sans|servers|endpoints?|bastion|mirrors|host|url)(\[\d+\])?$`)

var (
	// fourShortLabels matches a host that has the shape of an IPv4 address. Its first group captures the host.
	fourShortLabels = lazyRegexp(`(?:^|[/@,])((?:[0-9A-Za-z]{1,4}\.){3}[0-9A-Za-z]{1,4})(?:$|[:/,])`)
	isWord          = lazyRegexp(`^\D+$|\D.*\D`)
	rangeStart      = lazyRegexp(`\[(\d+)[-:]\d+\]`)
)

// refuseMistypedAddress refuses an IPv4 address that has a letter, and is therefore a valid DNS name.
func (d *document) refuseMistypedAddress(field, value string) {
	if strings.Count(value, ".") < 3 || !addressField().MatchString(field) {
		return
	}
	firstOfRange := rangeStart().ReplaceAllString(value, "$1")
	for _, match := range fourShortLabels().FindAllStringSubmatch(firstOfRange, maxBastions) {
		host := match[1]
		if want := intendedAddress(host); want != "" {
			d.refuse(field, want, fmt.Sprintf("%q has a letter, so it is read as a DNS name", host))
		}
	}
}

// intendedAddress describes the IPv4 address that a host of four labels was probably meant to be. It returns "" if the
// host has no letter, or is a plausible DNS name.
func intendedAddress(host string) string {
	if hasOnlyDigitsAndDots(host) {
		return ""
	}
	corrected := strings.NewReplacer("l", "1", "I", "1", "O", "0", "o", "0").Replace(host)
	if _, err := netip.ParseAddr(corrected); err == nil {
		return "an IP address, such as " + corrected
	}

	numbers := 0
	for label := range strings.SplitSeq(host, ".") {
		if hasOnlyDigitsAndDots(label) {
			numbers++
		} else if isWord().MatchString(label) {
			return "" // as in 1.2.3.lan or 1.2.3.k8s
		}
	}
	if numbers < 3 {
		return ""
	}
	return "an IP address"
}

// wantQuotedCommas explains that YAML reads {flag: a,b} as the two keys flag and b.
const wantQuotedCommas = "quotes around a value that has commas, within { }"

// refuseEmptyEntry refuses a flag or kernel parameter without a value. Unlike an empty field, it is not treated
// as unset. field is the path of the map, and inline is true if the map is written within braces.
func (d *document) refuseEmptyEntry(field, key string, inline bool) {
	at := join(field, key)
	if !d.empty[at] {
		return
	}
	want := `a value, or "" if that is intended`
	if inline {
		want += ", and " + wantQuotedCommas
	}

	switch {
	case strings.HasSuffix(field, ".extraArgs"):
		d.refuse(at, want, "the flag has no value, and would be passed with an empty one")
	case strings.HasSuffix(field, ".sysctls"):
		d.refuse(at, want, "the parameter has no value, so Kubewright would not manage it, even if it has a default")
	}
}

// refuseEmptyAddons refuses an add-on that is named without the field that turns it on.
func (v *validation) refuseEmptyAddons() {
	for field, want := range map[string]string{
		"addons.nodeLocalDNS": "{enabled: true}",
		"addons.localStorage": "{enabled: true}",
		"addons.ingress":      "{enabled: true}",
		"addons.loadBalancer": "{addresses: [ADDRESS]}",
	} {
		if v.empty[field] {
			v.refuse(field, want+" to turn it on, or no such line", "the add-on has no settings, so it would stay off")
		}
	}
}
