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
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/draft"
)

// hostForm is the syntax of a host on the command line.
const hostForm = "[NAME=][USER@]ADDRESS[:PORT]"

// fileAndHosts splits the arguments of "kubewright init" into the output file and the hosts. The file parameter is the
// value of --out, or empty. If flags specify the hosts, a single argument is the output file, whatever its name.
func fileAndHosts(file string, args []string, hostsFromFlags bool) (string, []string, error) {
	var hosts []string
	for _, arg := range args {
		looksLikeFile := arg == "-" || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(arg))
		mustBeFile := hostsFromFlags && len(args) == 1 && file == ""
		switch {
		case !looksLikeFile && !mustBeFile:
			hosts = append(hosts, strings.FieldsFunc(arg, func(r rune) bool { return r == ',' })...)
		case file != "":
			return "", nil, fmt.Errorf("two output files given (%s and %s); specify only one", file, arg)
		default:
			file = arg
		}
	}
	return cmp.Or(file, clusterFile), hosts, nil
}

// withHosts adds hosts to the draft of the cluster file. If expandRanges is true, address ranges without names are
// expanded, so that each machine can get its own name.
func withHosts(in draft.Input, hosts []string, expandRanges bool) (draft.Input, error) {
	for _, text := range hosts {
		h, err := draft.ParseHost(text)
		if err != nil {
			return in, fmt.Errorf("%q: %w; expected %s", text, err, hostForm)
		}
		addresses, err := v1alpha1.Addresses(h.Address)
		if err != nil {
			return in, fmt.Errorf("%q: %w; expected a range such as 192.0.2.[11-13]", text, err)
		}

		if !expandRanges || h.Name != "" {
			addresses = []string{h.Address} // keep a range as one entry
		}
		for _, address := range addresses {
			h.Address = address
			in.Hosts = append(in.Hosts, h)
		}
	}

	// --control-planes counts machines, but the draft counts a range as one entry, so convert the number.
	return draft.ByMachines(in)
}

// draftError converts errors in a generated cluster file to a usage error. It refers to command-line arguments rather
// than line numbers, because the user has not seen the file.
func draftError(in draft.Input, err error) error {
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
	return cmdline.Usage(err)
}

// argumentOf returns the command-line argument that caused a problem in a generated file, or else the field's path.
func argumentOf(in draft.Input, p v1alpha1.Problem) string {
	host := -1
	if _, err := fmt.Sscanf(p.Field, "hosts[%d]", &host); err != nil && p.Field == "ssh.user" &&
		!strings.Contains(p.Wrong, strconv.Quote(in.User)) {
		host = 0 // The invalid SSH user is shared by all hosts, so report the first host's argument.
	}
	if host >= 0 && host < len(in.Hosts) && in.Hosts[host].Argument != "" {
		return strconv.Quote(in.Hosts[host].Argument)
	}
	return cmp.Or(map[string]string{"name": "--name", "kubernetesVersion": "--kubernetes", "ssh.user": "--user",
		"hosts": "--control-planes"}[p.Field], p.Field)
}
