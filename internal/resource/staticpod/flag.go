package staticpod

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// treatment describes how a user-supplied flag is handled.
type treatment struct {
	// list is true if the user's entries are merged with Kubewright's instead of replacing them.
	list bool
	// repeated is true if the component takes each list entry as a separate flag, instead of one comma-separated value.
	repeated bool
	// off maps each value that disables a default protection or feature to its consequence.
	off map[string]string
	// files returns the paths in a value that the component must be able to read.
	files func(value string) []string
}

// treatments holds the flags that need more than simply overriding Kubewright's value. It covers the API server, the
// controller manager, the scheduler and etcd, among which a flag name has only one meaning.
var treatments = map[string]treatment{
	"api-audiences": {list: true},
	"authorization-mode": {list: true,
		off: map[string]string{"AlwaysAllow": "every authenticated client, including every Pod, can do anything"}},
	"controllers": {list: true, off: controllersOff},
	"disable-admission-plugins": {off: map[string]string{
		"NodeRestriction": "a kubelet can modify other nodes and delete their Pods",
	}},
	"enable-admission-plugins": {list: true},
	"feature-gates": {list: true, off: map[string]string{
		"InitialCorruptCheck=false": "an etcd member with corrupt data starts and serves that data",
	}},
	"service-account-issuer": {list: true, repeated: true},

	"admission-control-config-file":              {files: oneFile},
	"allow-metric-labels-manifest":               {files: oneFile},
	"audit-webhook-config-file":                  {files: oneFile},
	"authentication-config":                      {files: oneFile},
	"authentication-token-webhook-config-file":   {files: oneFile},
	"authorization-config":                       {files: oneFile},
	"authorization-policy-file":                  {files: oneFile},
	"authorization-webhook-config-file":          {files: oneFile},
	"client-crl-file":                            {files: oneFile},
	"cloud-config":                               {files: oneFile},
	"config":                                     {files: oneFile},
	"egress-selector-config-file":                {files: oneFile},
	"leader-migration-config":                    {files: oneFile},
	"peer-ca-file":                               {files: oneFile},
	"peer-crl-file":                              {files: oneFile},
	"pv-recycler-pod-template-filepath-hostpath": {files: oneFile},
	"pv-recycler-pod-template-filepath-nfs":      {files: oneFile},
	"tls-cert-file":                              {files: oneFile},
	"tls-private-key-file":                       {files: oneFile},
	"tls-sni-cert-key":                           {files: keyPair},
	"token-auth-file":                            {files: oneFile},
	"tracing-config-file":                        {files: oneFile},
}

func oneFile(value string) []string { return []string{value} }

// keyPair returns the two paths in a value of the form "CERTIFICATE,KEY:NAME,NAME".
func keyPair(value string) []string {
	pair, _, _ := strings.Cut(value, ":")
	return entries(pair)
}

// File is a path that a flag names.
type File struct{ Flag, Path string }

// Files returns the files that the user's flags refer to, sorted by flag name.
func Files(users map[string]string) []File {
	var list []File
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if t := treatments[name]; t.files != nil && users[name] != "" {
			for _, p := range t.files(users[name]) {
				list = append(list, File{name, path.Clean(p)})
			}
		}
	}
	return list
}

// controllersOff holds both the current and the legacy controller names (cmd/kube-controller-manager/names).
var controllersOff = map[string]string{
	"-bootstrapsigner": noSigner, "-bootstrap-signer-controller": noSigner,
	"-tokencleaner": noCleaner, "-token-cleaner-controller": noCleaner,
}

const (
	noSigner  = "\"kubeadm join\" fails, because kube-public/cluster-info is not signed"
	noCleaner = "expired bootstrap tokens are not deleted"
)

// Values returns the values of a flag, one for each time that it is passed. For a list flag these are the user's
// entries, followed by Kubewright's entries (own) that the user does not override. For any other flag it is the user's
// value.
func Values(name, own, users string) []string {
	t := treatments[name]
	if !t.list {
		return []string{users}
	}
	all := entries(users)
	for _, entry := range entries(own) {
		if !slices.ContainsFunc(all, func(other string) bool { return subject(other) == subject(entry) }) {
			all = append(all, entry)
		}
	}
	if t.repeated {
		return all
	}
	return []string{strings.Join(all, ",")}
}

// entries splits a comma-separated list and removes duplicates.
func entries(list string) []string {
	var all []string
	for entry := range strings.SplitSeq(list, ",") {
		if entry = strings.TrimSpace(entry); entry != "" && !slices.Contains(all, entry) {
			all = append(all, entry)
		}
	}
	return all
}

// subject returns the name that an entry enables or disables, such as tokencleaner for -tokencleaner, or
// InitialCorruptCheck for InitialCorruptCheck=false.
func subject(entry string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(entry, "-"), "=")
	return name
}

// Has reports whether a comma-separated list contains an entry.
func Has(list, entry string) bool { return slices.Contains(entries(list), entry) }

// Repeated reports whether a flag may be passed several times, with one value each.
func Repeated(name string) bool { return treatments[name].repeated }

// SwitchedOff returns a message for each default that the user's flags disable, such as "controllers contains
// -tokencleaner: …".
func SwitchedOff(users map[string]string) []string {
	var messages []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		for _, entry := range entries(users[name]) {
			if why := treatments[name].off[entry]; why != "" {
				messages = append(messages, name+" contains "+entry+": "+why)
			}
		}
	}
	return messages
}
