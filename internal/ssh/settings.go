package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// settings is what the user's and the system's ssh_config(5) say of one host: what ssh -G prints, with which tests
// compare it. ssh itself is not asked: it may be missing, takes 10 ms a host, and refuses a file for one line.
type settings struct {
	on        *workstation
	original  string // the address as it was given
	name      string // what Host lines are compared with
	options   map[string][]option
	final     bool // this is the second pass
	wantFinal bool
	unsafe    error // why a line could not be followed, without which another host might answer and be trusted
}

// source is how a file came to be read.
type source struct {
	system   bool
	foreign  bool     // other users can write to it, or to one that includes it
	inactive bool     // it is included by a block that does not apply, so only a Match final in it counts
	within   []string // the globs that led to it
}

var errForeign = errors.New("commands are not run from a file that other users can change; check its owner and mode")

// settings evaluates the files for a target, whose own values come first, like those of ssh's command line.
func (w *workstation) settings(ctx context.Context, t Target) (*settings, error) {
	s := &settings{on: w, original: t.Address, name: t.Address, options: map[string][]option{}}
	s.set("user", t.User)
	s.set("proxyjump", t.Bastion)
	if t.Port != 0 {
		s.set("port", strconv.Itoa(t.Port))
	}
	pass := func() {
		s.apply(ctx, w.Settings, source{})
		s.apply(ctx, filepath.Join(w.System, "ssh_config"), source{system: true})
	}
	pass()
	name, err := s.canonical(ctx)
	if err != nil {
		return nil, err
	}
	s.name, s.final = name, true
	if s.wantFinal || s.enabled("canonicalizehostname") {
		pass()
	}
	for keyword := range strings.FieldsSeq(unsupportedKeywords) {
		if s.enabled(keyword) {
			s.skip(s.options[keyword][0], errors.New("it is not supported"))
		}
	}
	return s, ctx.Err()
}

func (s *settings) set(keyword, value string) {
	if value != "" {
		s.options[keyword] = []option{{keyword: keyword, args: []string{value}}}
	}
}

// value is the first that a keyword was given; empty if none.
func (s *settings) value(keyword string) string {
	if list := s.options[keyword]; len(list) > 0 {
		return list[0].args[0]
	}
	return ""
}

func (s *settings) enabled(keyword string) bool {
	return !slices.Contains([]string{"", "no", "none"}, strings.ToLower(s.value(keyword)))
}

func (s *settings) user() string { return cmp.Or(s.value("user"), "root") }
func (s *settings) port() string { return cmp.Or(s.value("port"), "22") }

// host is the name or address to connect to, as far as it is known.
func (s *settings) host() string {
	if s.final {
		return s.name
	}
	return strings.NewReplacer("%h", s.original, "%%", "%").Replace(cmp.Or(s.value("hostname"), "%h"))
}

// canonical is the host as ssh(1) looks it up: a name in lower case, perhaps with a domain; an address in short form.
func (s *settings) canonical(ctx context.Context) (string, error) {
	if ip, err := netip.ParseAddr(s.host()); err == nil {
		return ip.Unmap().String(), nil
	}
	host := strings.ToLower(s.host())
	dots, _ := strconv.Atoi(cmp.Or(s.value("canonicalizemaxdots"), "1"))
	if !s.enabled("canonicalizehostname") || strings.Count(host, ".") > dots ||
		s.value("canonicalizehostname") != "always" && (s.enabled("proxyjump") || s.enabled("proxycommand")) {
		return host, nil
	}
	if s.enabled("canonicaldomains") {
		for _, domain := range s.options["canonicaldomains"][0].args {
			full := host + "." + strings.ToLower(strings.TrimSuffix(domain, "."))
			if _, err := s.on.lookup(ctx, full+"."); err == nil {
				return full, nil
			}
		}
	}
	if s.value("canonicalizefallbacklocal") == "no" {
		return "", fmt.Errorf("%s is in none of the CanonicalDomains of your SSH configuration", host)
	}
	return host, nil
}

// guards says whether a line decides where a connection leads, or which keys are refused.
func guards(o option) bool {
	return o.keyword == "proxycommand" || o.keyword == "proxyjump" || o.keyword == "revokedhostkeys"
}

// skip tells the user that a line does not count, nor those of its block. The host fails if that was understood and
// guards it.
func (s *settings) skip(o option, why error, block ...option) {
	if o.err == nil && (guards(o) || slices.ContainsFunc(block, guards)) {
		s.unsafe = fmt.Errorf("%s: %.40q: %w", o.place, o.keyword, why)
		return
	}
	what := "line"
	if o.keyword == "host" || o.keyword == "match" {
		what = "block"
	}
	s.on.Notice(fmt.Sprintf("%s: %.40q: %v; the %s is skipped", o.place, o.keyword, why, what))
}

// apply goes through the files that fit a glob.
func (s *settings) apply(ctx context.Context, glob string, from source) {
	from.within = append(slices.Clip(from.within), glob)
	for _, file := range s.on.read(glob) {
		for i := range file.blocks {
			b, in := &file.blocks[i], from
			in.foreign = from.foreign || file.foreign
			applies, err := s.applies(ctx, b, in)
			if err != nil && ctx.Err() == nil {
				s.skip(b.head, err, b.options...)
			}
			in.inactive = !applies
			for j := range b.options {
				if o := &b.options[j]; applies || o.keyword == "include" {
					if err := s.take(ctx, *o, in); err != nil {
						s.skip(*o, err)
					}
				}
			}
		}
	}
}

// take makes a line count, unless an earlier one does in its place.
func (s *settings) take(ctx context.Context, o option, from source) error {
	switch {
	case errors.Is(o.err, errUnknownKeyword) && matchesFolded(s.value("ignoreunknown"), o.keyword):
	case o.err != nil:
		return o.err
	case o.keyword == "include":
		return s.include(ctx, o.args, from)
	case s.options[o.keyword] != nil && o.keyword != "identityfile" && o.keyword != "certificatefile":
	case o.keyword == "proxyjump" && s.options["proxycommand"] != nil:
	case o.keyword == "proxycommand" && s.options["proxyjump"] != nil:
	case o.keyword == "proxycommand" && from.foreign && o.args[0] != "none":
		return errForeign
	case o.keyword == "userknownhostsfile" && from.system && isNoFile(o.args[0]):
		return errors.New("hosts have to be remembered") // no reason to stop: the user may not be able to change it
	default:
		s.options[o.keyword] = append(s.options[o.keyword], o)
	}
	return nil
}

func isNoFile(name string) bool { return strings.EqualFold(name, "none") || name == os.DevNull }

func (s *settings) include(ctx context.Context, globs []string, from source) error {
	dir := filepath.Join(s.on.Home, ".ssh")
	if from.system {
		dir = s.on.System
	}
	for _, glob := range globs {
		glob, err := s.path(glob)
		if err != nil {
			return err
		}
		if !filepath.IsAbs(glob) {
			glob = filepath.Join(dir, glob)
		}
		if slices.Contains(from.within, glob) {
			return errors.New("files include each other")
		}
		s.apply(ctx, glob, from)
	}
	return nil
}

// applies says whether a block is for the host.
func (s *settings) applies(ctx context.Context, b *block, from source) (bool, error) {
	if b.head.err != nil {
		return false, b.head.err
	}
	all := !from.inactive
	if b.criteria == nil {
		return all && matchesAny(b.head.args, s.name), nil
	}
	for _, c := range b.criteria {
		s.wantFinal = s.wantFinal || c.name == "final"
		if !all {
			continue
		}
		if c.name == "exec" && from.foreign {
			return false, errForeign
		}
		holds, err := s.holds(ctx, c)
		if err != nil {
			return false, err
		}
		all = holds != c.negated
	}
	return all, nil
}

func (s *settings) holds(ctx context.Context, c criterion) (bool, error) {
	patterns := strings.Split(c.arg, ",")
	switch c.name {
	case "canonical", "final":
		return s.final, nil
	case "host":
		return matchesFolded(c.arg, s.host()), nil
	case "originalhost":
		return matchesFolded(c.arg, s.original), nil
	case "user":
		return matchesAny(patterns, s.user()), nil
	case "localuser":
		return matchesAny(patterns, s.on.user), nil
	case "tagged":
		return matchesAny(patterns, s.value("tag")), nil
	case "sessiontype":
		return matchesAny(patterns, "exec"), nil
	case "localnetwork":
		return onNetwork(c.arg)
	case "exec":
		command, err := s.expand(c.arg, forShell)
		if err != nil {
			return false, err
		}
		return s.on.succeeds(ctx, command)
	}
	return true, nil // all
}
