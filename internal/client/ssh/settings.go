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

// settings is the effective ssh_config(5) for one host, from the user's and the system's files. It corresponds to the
// output of ssh -G, which the tests compare it with. ssh itself is not used because it may be missing, takes 10 ms per
// host, and rejects a whole file for one invalid line.
type settings struct {
	local     *workstation
	original  string // the address as given
	name      string // the name that Host patterns are matched against
	options   map[string][]option
	final     bool // true during the second pass
	wantFinal bool
	unsafe    error // why a line was not applied whose absence could lead to trusting the wrong host
}

// source describes how a configuration file was included.
type source struct {
	system           bool
	writableByOthers bool     // other users can write to the file, or to one that includes it
	inactive         bool     // included by a block that does not apply, so only a Match final in it has an effect
	includeChain     []string // the chain of globs that included it
}

var errWritableByOthers = errors.New(
	"refusing to run commands from a file that other users can modify; check its owner and mode")

// settings evaluates the configuration files for a target. The target's own values take precedence, like ssh's
// command-line options.
func (w *workstation) settings(ctx context.Context, t Target) (*settings, error) {
	s := &settings{local: w, original: t.Address, name: t.Address, options: map[string][]option{}}
	s.set("user", t.User)
	s.set("proxyjump", t.Bastion)
	if t.Port != 0 {
		s.set("port", strconv.Itoa(t.Port))
	}
	evaluateFiles := func() {
		userFile := w.Settings
		systemFile := filepath.Join(w.System, "ssh_config")
		s.apply(ctx, userFile, source{system: false})
		s.apply(ctx, systemFile, source{system: true})
	}

	evaluateFiles()
	name, err := s.canonical(ctx)
	if err != nil {
		return nil, err
	}
	s.name = name
	s.final = true
	// Like ssh, evaluate the files again with the resolved name if they use "Match final" or CanonicalizeHostname.
	if s.wantFinal || s.enabled("canonicalizehostname") {
		evaluateFiles()
	}

	// Tell the user about options that apply to this host, but that Kubewright does not implement.
	for keyword := range strings.FieldsSeq(unsupportedKeywords) {
		if s.enabled(keyword) {
			s.skip(s.options[keyword][0], errors.New("unsupported option"))
		}
	}
	return s, ctx.Err()
}

func (s *settings) set(keyword, value string) {
	if value != "" {
		s.options[keyword] = []option{{keyword: keyword, args: []string{value}}}
	}
}

// value returns a keyword's first value, or "" if it is not set.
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

// host returns the name or address to connect to, based on the options evaluated so far.
func (s *settings) host() string {
	if s.final {
		return s.name
	}
	return strings.NewReplacer("%h", s.original, "%%", "%").Replace(cmp.Or(s.value("hostname"), "%h"))
}

// canonical returns the host as ssh(1) canonicalizes it: a lower-case name, possibly with a domain appended, or an IP
// address in its short form.
func (s *settings) canonical(ctx context.Context) (string, error) {
	if ip, err := netip.ParseAddr(s.host()); err == nil {
		return ip.Unmap().String(), nil
	}
	host := strings.ToLower(s.host())
	maxDots, _ := strconv.Atoi(cmp.Or(s.value("canonicalizemaxdots"), "1"))
	// Behind a proxy, ssh canonicalizes only with "CanonicalizeHostname always".
	skipForProxy := s.value("canonicalizehostname") != "always" && (s.enabled("proxyjump") || s.enabled("proxycommand"))
	if !s.enabled("canonicalizehostname") || strings.Count(host, ".") > maxDots || skipForProxy {
		return host, nil
	}

	if s.enabled("canonicaldomains") {
		for _, domain := range s.options["canonicaldomains"][0].args {
			full := host + "." + strings.ToLower(strings.TrimSuffix(domain, "."))
			// The trailing dot keeps the resolver from appending its own search domains.
			if _, err := s.local.lookup(ctx, full+"."); err == nil {
				return full, nil
			}
		}
	}

	if s.value("canonicalizefallbacklocal") == "no" {
		return "", fmt.Errorf("%s was not found in any of the CanonicalDomains in your SSH configuration", host)
	}
	return host, nil
}

// isSecuritySensitive reports whether an option determines the route of a connection or which keys are revoked.
func isSecuritySensitive(o option) bool {
	return o.keyword == "proxycommand" || o.keyword == "proxyjump" || o.keyword == "revokedhostkeys"
}

// skip notifies the user that a line, or a whole block, is ignored. If the line is valid and skipping it would drop a
// security-sensitive option, the connection to the host fails instead.
func (s *settings) skip(o option, why error, block ...option) {
	if o.err == nil && (isSecuritySensitive(o) || slices.ContainsFunc(block, isSecuritySensitive)) {
		s.unsafe = fmt.Errorf("%s: %.40q: %w", o.place, o.keyword, why)
		return
	}
	what := "line"
	if o.keyword == "host" || o.keyword == "match" {
		what = "block"
	}
	s.local.Notice(fmt.Sprintf("%s: %.40q: %v; skipping the %s", o.place, o.keyword, why, what))
}

// apply evaluates the files that match a glob.
func (s *settings) apply(ctx context.Context, glob string, from source) {
	from.includeChain = append(slices.Clip(from.includeChain), glob)
	for _, file := range s.local.read(glob) {
		inFile := from
		inFile.writableByOthers = from.writableByOthers || file.writableByOthers
		for i := range file.blocks {
			s.applyBlock(ctx, &file.blocks[i], inFile)
		}
	}
}

// applyBlock evaluates the options of a Host or Match block. If the block does not apply, only Include is evaluated,
// because a "Match final" in an included file still requests a second pass.
func (s *settings) applyBlock(ctx context.Context, b *block, from source) {
	applies, err := s.applies(ctx, b, from)
	if err != nil && ctx.Err() == nil {
		s.skip(b.head, err, b.options...)
	}

	from.inactive = !applies
	for _, o := range b.options {
		if !applies && o.keyword != "include" {
			continue
		}
		if err := s.applyOption(ctx, o, from); err != nil {
			s.skip(o, err)
		}
	}
}

// applyOption applies one line of an SSH configuration file, unless an earlier line takes precedence. An error gives
// the reason why the line cannot be used.
func (s *settings) applyOption(ctx context.Context, o option, from source) error {
	switch {
	case errors.Is(o.err, errUnknownKeyword) && matchesFolded(s.value("ignoreunknown"), o.keyword):
		// The user has listed the keyword in IgnoreUnknown.
	case o.err != nil:
		return o.err
	case o.keyword == "include":
		return s.include(ctx, o.args, from)
	case s.options[o.keyword] != nil && o.keyword != "identityfile" && o.keyword != "certificatefile":
		// The first value wins. Only key files and certificates accumulate.
	case o.keyword == "proxyjump" && s.options["proxycommand"] != nil,
		o.keyword == "proxycommand" && s.options["proxyjump"] != nil:
		// These two options exclude each other, and the first one wins.
	case o.keyword == "proxycommand" && from.writableByOthers && o.args[0] != "none":
		return errWritableByOthers
	case o.keyword == "userknownhostsfile" && from.system && isNoFile(o.args[0]):
		// The caller only warns and skips the line, because the user may be unable to edit this file.
		return errors.New("a known hosts file is required")
	default:
		s.options[o.keyword] = append(s.options[o.keyword], o)
	}
	return nil
}

func isNoFile(name string) bool { return strings.EqualFold(name, "none") || name == os.DevNull }

// include evaluates the files that an Include line names. As in ssh(1), a relative path starts at ~/.ssh, or at the
// system's directory in the system-wide configuration.
func (s *settings) include(ctx context.Context, globs []string, from source) error {
	dir := filepath.Join(s.local.Home, ".ssh")
	if from.system {
		dir = s.local.System
	}

	for _, glob := range globs {
		glob, err := s.path(glob)
		if err != nil {
			return err
		}
		if !filepath.IsAbs(glob) {
			glob = filepath.Join(dir, glob)
		}
		if slices.Contains(from.includeChain, glob) {
			return errors.New("recursive Include")
		}
		s.apply(ctx, glob, from)
	}
	return nil
}

// applies reports whether a Host or Match block applies to the host. It also sets s.wantFinal if the block has the
// criterion "final", even if the block does not apply.
func (s *settings) applies(ctx context.Context, b *block, from source) (bool, error) {
	if b.head.err != nil {
		return false, b.head.err
	}
	matchesSoFar := !from.inactive
	if b.criteria == nil { // a Host block
		return matchesSoFar && matchesAny(b.head.args, s.name), nil
	}

	for _, c := range b.criteria {
		s.wantFinal = s.wantFinal || c.name == "final"
		if !matchesSoFar {
			continue // run no further commands, but keep looking for "final"
		}
		if c.name == "exec" && from.writableByOthers {
			return false, errWritableByOthers
		}
		holds, err := s.matchCriterion(ctx, c)
		if err != nil {
			return false, err
		}
		matchesSoFar = holds != c.negated
	}
	return matchesSoFar, nil
}

// matchCriterion reports whether one criterion of a Match line holds, ignoring its negation. For "exec", it runs the
// command.
func (s *settings) matchCriterion(ctx context.Context, c criterion) (bool, error) {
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
		return matchesAny(patterns, s.local.user), nil
	case "tagged":
		return matchesAny(patterns, s.value("tag")), nil
	case "sessiontype":
		return matchesAny(patterns, "exec"), nil // Kubewright runs commands, never an interactive shell
	case "localnetwork":
		return onNetwork(c.arg)
	case "exec":
		command, err := s.expand(c.arg, forShell)
		if err != nil {
			return false, err
		}
		return s.local.succeeds(ctx, command)
	}
	return true, nil // the criterion "all"
}
