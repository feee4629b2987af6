package v1alpha1

import (
	"fmt"
	"net/netip"
	"strings"
)

// This file warns about values that are valid, but probably not what the user meant to write.

const wantExpanded = "the value itself, or a file that envsubst has written"

// variable matches a value without spaces that has $NAME or ${NAME}. It does not match a $ inside a word, as in
// Harbor's user robot$CI, the lowercase variables of dnf, or {$NAME}, which CoreDNS expands.
var variable = lazyRegexp(`^((\S*[^\w\s{])?\$[A-Z_][A-Z0-9_]*\b|\S*\$\{[A-Z_]\w*\})\S*$`)

// warnAboutVariable warns about an environment variable in a string field. The message does not quote the value, which
// may be a misplaced password.
func (d *document) warnAboutVariable(field, value string) {
	if !strings.Contains(value, "$") || !variable().MatchString(value) {
		return
	}
	if list := parent(field); commandField().MatchString(list) || strings.HasSuffix(list, ".command") {
		return // the command may run a shell, which expands the variable
	}
	d.warn(field, wantExpanded, "the value is used as written, because environment variables are not expanded")
}

// addressField matches the paths of the fields that hold an IP address or a DNS name, possibly in a URL or with a port.
var addressField = lazyRegexp(
	`(?i)(address|addresses|sans|servers|endpoints?|bastion|mirrors|host|url)(\[\d+\])?$`)

var (
	// fourShortLabels matches a host that has the shape of an IPv4 address. Its first group captures the host.
	fourShortLabels = lazyRegexp(`(?:^|[/@,])((?:[0-9A-Za-z]{1,4}\.){3}[0-9A-Za-z]{1,4})(?:$|[:/,])`)
	rangeStart      = lazyRegexp(`\[(\d+)[-:]\d+\]`)
)

// warnAboutMistypedAddress warns about an IPv4 address that has a letter, and is therefore a valid DNS name.
func (d *document) warnAboutMistypedAddress(field, value string) {
	if strings.Count(value, ".") < 3 || !addressField().MatchString(field) {
		return
	}
	firstOfRange := rangeStart().ReplaceAllString(value, "$1")
	for _, match := range fourShortLabels().FindAllStringSubmatch(firstOfRange, maxBastions) {
		host := match[1]
		if want := intendedAddress(host); want != "" {
			d.warn(field, want, fmt.Sprintf("%q has a letter, so it is read as a DNS name", host))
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
		} else if !strings.ContainsAny(label, "0123456789") {
			return "" // a word, as in 1.2.3.lan
		}
	}
	if numbers < 3 {
		return ""
	}
	return "an IP address"
}

// wantQuotedCommas explains that YAML reads {flag: a,b} as the two keys flag and b.
const wantQuotedCommas = "quotes around a value that has commas, within { }"

// warnAboutEmptyEntry warns about a flag or kernel parameter without a value. Unlike an empty field, it is not treated
// as unset. field is the path of the map, and inline is true if the map is written within braces.
func (d *document) warnAboutEmptyEntry(field, key string, inline bool) {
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
		d.warn(at, want, "the flag has no value, and is passed with an empty one")
	case strings.HasSuffix(field, ".sysctls"):
		d.warn(at, want, "the parameter has no value, so Kubewright does not manage it, even if it has a default")
	}
}

// warnAboutEmptyAddons warns about an add-on that is named without the field that turns it on.
func (v *validation) warnAboutEmptyAddons() {
	for field, want := range map[string]string{
		"addons.nodeLocalDNS": "{enabled: true}",
		"addons.localStorage": "{enabled: true}",
		"addons.ingress":      "{enabled: true}",
		"addons.loadBalancer": "{addresses: [ADDRESS]}",
	} {
		if v.empty[field] {
			v.warn(field, want+" to turn it on", "the add-on has no settings, so it stays off")
		}
	}
}
