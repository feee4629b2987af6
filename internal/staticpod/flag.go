package staticpod

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// treatment is what becomes of a flag of the user's.
type treatment struct {
	// list says that it is added to Kubewright's own of the same name, and does not take its place.
	list bool
	// repeated says that a program takes one value at a time of the list, in as many flags; of others it takes all at
	// once, with commas between.
	repeated bool
	// off are values that switch something off that is on by default, with what comes of it.
	off map[string]string
	// files finds the paths in its value, of files that the program has to see.
	files func(value string) []string
}

// treatments are those of flags that do not just take the place of Kubewright's own: of API server, controller manager,
// scheduler and etcd, among which one name has one meaning.
var treatments = map[string]treatment{
	"api-audiences": {list: true},
	"authorization-mode": {list: true, off: map[string]string{"AlwaysAllow": "whoever has a name may do everything, " +
		"Pods too"}},
	"controllers": {list: true, off: controllersOff},
	"disable-admission-plugins": {off: map[string]string{
		"NodeRestriction": "a kubelet may change other nodes than its own, and delete their Pods",
	}},
	"enable-admission-plugins": {list: true},
	"feature-gates": {list: true, off: map[string]string{
		"InitialCorruptCheck=false": "a member of etcd whose data are damaged starts, and answers with them",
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

// keyPair finds those of "CERTIFICATE,KEY:NAME,NAME".
func keyPair(value string) []string {
	pair, _, _ := strings.Cut(value, ":")
	return entries(pair)
}

// File is a path that a flag names.
type File struct{ Flag, Path string }

// Files are those that flags of the user's name, in the order of the flags.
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

// controllersOff has their names and the older ones (cmd/kube-controller-manager/names).
var controllersOff = map[string]string{
	"-bootstrapsigner": noSigner, "-bootstrap-signer-controller": noSigner,
	"-tokencleaner": noCleaner, "-token-cleaner-controller": noCleaner,
}

const (
	noSigner  = "\"kubeadm join\" trusts no cluster whose kube-public/cluster-info is not signed"
	noCleaner = "tokens that have expired stay in the API"
)

// Values are what a program gets of a flag, one for each time that it is given: of lists what the user says, and then
// what only Kubewright does (own); otherwise what the user says.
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

// entries of a list, each once.
func entries(list string) []string {
	var all []string
	for entry := range strings.SplitSeq(list, ",") {
		if entry = strings.TrimSpace(entry); entry != "" && !slices.Contains(all, entry) {
			all = append(all, entry)
		}
	}
	return all
}

// subject is what an entry switches on or off: tokencleaner of -tokencleaner, and InitialCorruptCheck of
// InitialCorruptCheck=false.
func subject(entry string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(entry, "-"), "=")
	return name
}

// Has says whether a list has an entry.
func Has(list, entry string) bool { return slices.Contains(entries(list), entry) }

// Repeated says whether a program may be given a flag several times, for a value each.
func Repeated(name string) bool { return treatments[name].repeated }

// SwitchedOff says what flags of the user's switch off that is on by default: "controllers has -tokencleaner: …".
func SwitchedOff(users map[string]string) []string {
	var said []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		for _, entry := range entries(users[name]) {
			if why := treatments[name].off[entry]; why != "" {
				said = append(said, name+" has "+entry+": "+why)
			}
		}
	}
	return said
}
