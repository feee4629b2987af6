package cli

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/draft"
)

// hostForm is how a command line names a host.
const hostForm = "[NAME=][USER@]ADDRESS[:PORT]"

// fileAndHosts tells the file that init is to write from its hosts; file is that of --file, or empty. Where flags name
// the hosts, a single argument is the file, whatever it is called.
func fileAndHosts(file string, args []string, byFlags bool) (string, []string, error) {
	var hosts []string
	for _, arg := range args {
		isFile := arg == "-" || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(arg))
		switch {
		case !isFile && (!byFlags || len(args) > 1 || file != ""):
			hosts = append(hosts, strings.FieldsFunc(arg, func(r rune) bool { return r == ',' })...)
		case file != "":
			return "", nil, fmt.Errorf("two files to write are named, %s and %s: name one", file, arg)
		default:
			file = arg
		}
	}
	return cmp.Or(file, clusterFile), hosts, nil
}

// withHosts adds the hosts of arguments, and then those of --hosts. With single, a range without names is written out:
// each of its machines can get a name of its own then.
func withHosts(in draft.Input, args, flags []string, single bool) (draft.Input, error) {
	asOne := false
	for i, text := range slices.Concat(args, flags) {
		h, err := draft.ParseHost(text)
		if err != nil {
			return in, fmt.Errorf("%q: %w; expected %s", text, err, hostForm)
		}
		addresses, err := v1alpha1.Addresses(h.Address)
		if err != nil {
			return in, fmt.Errorf("%q: %w; expected a range such as 192.0.2.[11-13]", text, err)
		}
		// Scripts rely on it: in --hosts, a range with names is one host to --control-planes.
		asOne = asOne || i >= len(args) && h.Name != "" && len(addresses) > 1
		if !single || h.Name != "" {
			addresses = []string{h.Address}
		}
		for _, h.Address = range addresses {
			in.Hosts = append(in.Hosts, h)
		}
	}
	if asOne {
		return in, nil
	}
	return draft.ByMachines(in)
}

// notAFile says why an input makes no cluster file, by the arguments that it came from: nobody has seen the lines.
func notAFile(in draft.Input, err error) error {
	if invalid, ok := errors.AsType[v1alpha1.InvalidError](err); ok {
		var lines []string
		for _, p := range invalid.Problems {
			line := argumentOf(in, p) + ": " + p.Wrong
			if p.Want != "" {
				line += "; expected " + p.Want
			}
			lines = append(lines, line)
		}
		err = errors.New(strings.Join(slices.Compact(lines), "\n"))
	}
	return usageError{err}
}

// argumentOf is the argument that a problem of a draft comes from, or else its field.
func argumentOf(in draft.Input, p v1alpha1.Problem) string {
	host := -1
	if _, err := fmt.Sscanf(p.Field, "hosts[%d]", &host); err != nil && p.Field == "ssh.user" &&
		!strings.Contains(p.Wrong, strconv.Quote(in.User)) {
		host = 0 // all have the same user
	}
	if host >= 0 && host < len(in.Hosts) && in.Hosts[host].Argument != "" {
		return strconv.Quote(in.Hosts[host].Argument)
	}
	return cmp.Or(map[string]string{"name": "--name", "kubernetesVersion": "--kubernetes", "ssh.user": "--user",
		"hosts": "--control-planes"}[p.Field], p.Field)
}
