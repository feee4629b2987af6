package v1alpha1

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// fold removes the differences between spellings of a name, such as podSubnet, pod_subnet and pod-subnet.
func fold(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "-", ""), "_", "")
}

// listHint returns the expected form of a field that must be a list.
func listHint(field string) string {
	if commandField().MatchString(field) {
		return wantCommand
	}
	return "a list"
}

// mapHint returns the expected form of a field that must be a map.
func mapHint(field string) string {
	if isMergePatch(field) {
		return "a map; a list of operations belongs in jsonPatch"
	}
	return "a map"
}

// flagNameHint returns the expected form of an invalid flag name. A name without a value may be the rest of a value.
func flagNameHint(name string, lacksValue bool) string {
	if lacksValue && !strings.HasPrefix(name, "-") {
		return cmp.Or(tightEntryHint(name), "NAME: VALUE, and "+wantQuotedCommas)
	}
	return "a flag name without leading dashes, such as v"
}

// pathHint returns the probable reason why an included file was not found, as the end of a sentence.
func pathHint(name string) string {
	switch {
	case strings.ContainsAny(name, "*?"):
		return "; wildcards are not expanded, so list each file"
	case strings.Contains(name, `\`):
		return "; separate directories with /, not with a backslash"
	case strings.Contains(name, "$"):
		return "; variables are not expanded, but a path may start with ~/"
	}
	return ""
}

// syntaxHint returns the expected form for a message of the YAML library.
func syntaxHint(message string) string {
	switch {
	case strings.Contains(message, "hexdecimal number"), strings.Contains(message, "unknown escape character"):
		return "single quotes, because a backslash in double quotes starts an escape sequence"
	case strings.Contains(message, "alphabetic or numeric character"):
		return "quotes around a value that starts with * or &; paths cannot have wildcards"
	case strings.Contains(message, "expected key"), strings.Contains(message, "expected '-' indicator"):
		return "the same indentation for all fields of an object and all entries of a list, here and in nearby lines"
	case strings.Contains(message, "mapping values are not allowed"):
		return "the same indentation as the field above, or quotes around a value that has a colon and a space"
	}
	return "YAML"
}

// fieldHint suggests what to write instead of name, an unknown field of the object at the given path. siblings are the
// object's valid fields.
func fieldHint(object, name string, siblings map[string]int) string {
	names := slices.Sorted(maps.Keys(siblings))
	folded := fold(name) // in lower case, without - and _
	switch {
	case object == "versions" && folded == "kubernetes":
		return "kubernetesVersion at the top level"
	case parent(object) == "pools" && (folded == "hosts" || folded == "nodes"):
		return "the pool's name in hosts[].pool"
	case tightFieldHint(name) != "":
		return wantSpaceAfterColon
	}

	// Prefer a sibling: one that is only spelled differently, or that replaces a name from another installer.
	equivalent := equivalentField(folded)
	equivalentIsPath := !strings.Contains(equivalent, " ") // otherwise it is a sentence of advice
	for _, sibling := range names {
		if fold(sibling) == folded || (equivalentIsPath && strings.HasSuffix(equivalent, "."+sibling)) {
			return sibling
		}
	}

	if equivalent != "" {
		return equivalent
	}
	want := "one of " + strings.Join(names, ", ")
	misspells := func(sibling string) bool { return differsByOneTypo(folded, fold(sibling)) }
	if i := slices.IndexFunc(names, misspells); i >= 0 {
		return want + "; did you mean " + names[i] + "?"
	}
	// The field may belong in another section. Suggest those sections if there are only a few.
	if paths := fieldPaths()[folded]; len(paths) > 0 && len(paths) <= 4 {
		want += "; did you mean " + oneOfWords(paths) + "?"
	}
	return want
}

// differsByOneTypo reports whether two different names become equal by adding, removing or replacing one letter, or by
// swapping two adjacent letters.
func differsByOneTypo(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	if len(a) == 2 && len(b) == 2 {
		return a[0] == b[1] && a[1] == b[0]
	}
	return len(a) <= 1 && len(b) <= 1
}

// equivalentField returns the field or the advice for a name from Kubernetes or another installer, or "" if there is
// none. folded is the name in lower case, without - and _.
func equivalentField(folded string) string {
	switch folded {
	case "podcidr", "podcidrs", "podsubnet", "clustercidr", "podnetworkcidr", "kubepodscidr":
		return "network.podRanges"
	case "servicecidr", "servicecidrs", "servicesubnet", "serviceclusteriprange", "kubeservicecidr":
		return "network.serviceRanges"
	case "nodecidrmasksize":
		return "network.nodeMask"
	case "clusterdomain":
		return "network.dnsDomain"
	case "cni", "networkplugin":
		return "network.plugin"
	case "networking":
		return "network"
	case "cavalidity", "cacertificatevalidityperiod":
		return "certificates.authorityValidity"
	case "certificatevalidityperiod":
		return "certificates.validity"
	case "certsans", "sans", "tlssan":
		return "apiServer.extraSANs"
	case "keypath", "sshkeypath", "privatekeypath":
		return "ssh.key"
	case "bindport":
		return "apiServer.port"
	case "advertiseaddress", "internaladdress", "privateaddress", "nodeip":
		return "hosts[].internalAddresses"
	case "crisocket", "containerruntime", "containermanager":
		return "runtime.name"
	case "extravolumes":
		return "extraMounts, under apiServer, controllerManager or scheduler"
	case "kubeletextraargs":
		return "kubelet.config"
	case "controlplaneendpoint", "vip", "virtualip":
		return "endpoint.address without the port, and endpoint.kind: external or keepalived"
	case "imagerepository":
		return "no such field: the cluster's images come from the bundle. For other images, use registries[].mirrors"
	case "registrymirrors":
		return "registries[].mirrors"
	case "insecureregistries":
		return "registries[].insecure"
	}
	return ""
}

// fieldPaths maps the folded name of each field to the paths at which it is valid.
var fieldPaths = sync.OnceValue(func() map[string][]string {
	paths := map[string][]string{}
	addFieldPaths(paths, "", reflect.TypeFor[Cluster]())
	return paths
})

// addFieldPaths adds to paths every field that is nested in the type t, which is the type of the field at path. The
// keys are the names as fold returns them.
func addFieldPaths(paths map[string][]string, path string, t reflect.Type) {
	switch t.Kind() {
	case reflect.Pointer:
		addFieldPaths(paths, path, t.Elem())
	case reflect.Slice:
		if path != "pools" { // its fields repeat those of the top level and of hosts
			addFieldPaths(paths, path+"[]", t.Elem())
		}
	case reflect.Struct:
		fields := fieldsOf(t)
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			paths[fold(name)] = append(paths[fold(name)], join(path, name))
			addFieldPaths(paths, join(path, name), t.Field(fields[name]).Type)
		}
	}
}

// addressHint returns the expected form of an address that is written with a port or as a URL, and "" for any other
// value. portField is the field that takes the port, if there is one.
func addressHint(value, portField string) string {
	_, rest, isURL := strings.Cut(value, "://")
	if isURL {
		value, _, _ = strings.Cut(rest, "/")
	}
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		host = value // there is no port
	} else if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "" // the text after the colon is not a port
	}

	switch {
	case !isAddressOrName(host):
		return "" // the host would be invalid on its own too
	case port == "" && !isURL:
		return "" // the value is already only a host
	case port == "" || portField == "":
		return "only the host, " + host
	}
	return fmt.Sprintf("only the host, %s, with the port %s in %s", host, port, portField)
}

// hostAddressHint is addressHint for the addresses of a host. It also recognizes user@host.
func hostAddressHint(field, value string) string {
	if !strings.HasSuffix(field, ".address") {
		return addressHint(value, "")
	}
	if strings.Contains(value, "@") {
		return "only the host, with the user in ssh.user"
	}
	return addressHint(value, "ssh.port")
}
