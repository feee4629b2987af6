// Package firewall provides resources for firewalld, ufw, iptables and nftables. Its callers choose the ports.
package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Ports opens ports in a machine's firewall. If the firewall is not installed, there is nothing to open. Rules
// that Kubewright added are removed once they are no longer wanted. Rules that others added are never removed.
type Ports struct {
	Tool string `json:"tool"` // "firewalld" or "ufw"
	// Ports lists the ports to open to all sources: "6443/tcp", "30000-32767/tcp".
	Ports []string `json:"ports,omitempty"`
	// Protocols lists the protocols without ports to allow from all sources: "vrrp".
	Protocols []string `json:"protocols,omitempty"`
	// VRRPOverIPv6 is set if the virtual IP is an IPv6 address. Only ufw before 0.36.2 distinguishes the families.
	VRRPOverIPv6 bool `json:"vrrpOverIPv6,omitempty"`
	// Sources lists addresses or CIDRs that may reach all ports. Traffic that the machine forwards from or to them is
	// allowed too.
	Sources []string `json:"sources,omitempty"`
	// Interface makes firewalld add the rules to that interface's zone. If that is the default zone, the resource does
	// nothing.
	Interface string `json:"interface,omitempty"`
}

// ID identifies the resource by the firewall tool.
func (f Ports) ID() resource.ID { return resource.ID{Kind: "firewall", Name: f.name()} }

func (f Ports) name() string {
	if f.Interface != "" {
		return f.Tool + "-interface"
	}
	return f.Tool
}

// forZone returns the rules that are wanted, given the observed zone.
func (f Ports) forZone(zone string) Ports {
	if f.Interface != "" && zone == "" {
		f.Ports = nil
		f.Protocols = nil
		f.Sources = nil
	}
	return f
}

// The observed states of a rule.
const (
	firewallOpen          = "open"
	firewallClosed        = "closed"
	firewallRuntimeOnly   = "open until a restart"
	firewallPermanentOnly = "open after a restart"
)

// rule allows one port, protocol or source, or forwarding from or to one CIDR.
type rule struct {
	kind string // "port", "protocol", "source", forwardedFrom or forwardedTo
	what string // "6443/tcp", "vrrp", "10.0.0.0/8"
}

// ufw needs separate rules for forwarded traffic, and drops Pod traffic without them. firewalld forwards all traffic
// from its "trusted" zone, and FirewalldForwarding covers the other direction.
const (
	forwardedFrom = "forwarded-from"
	forwardedTo   = "forwarded-to"
)

// key returns the rule's key in the observed values.
func (r rule) key() string { return r.kind + " " + r.what }

func (f Ports) rules() []rule {
	rules := lists.Map(f.Ports, func(p string) rule { return rule{kind: "port", what: p} })
	for _, p := range f.Protocols {
		rules = append(rules, rule{kind: "protocol", what: p})
	}
	for _, s := range f.Sources {
		source := sourceName(s)
		rules = append(rules, rule{kind: "source", what: source})
		if f.Tool == "ufw" {
			rules = append(rules, rule{kind: forwardedFrom, what: source}, rule{kind: forwardedTo, what: source})
		}
	}
	return rules
}

// sourceName formats a source the way firewalls print it: a single-address CIDR becomes the bare address.
func sourceName(s string) string {
	p, err := netip.ParsePrefix(s)
	if err != nil {
		return s
	}
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.Masked().String()
}

// Observe queries the firewall for the state of each rule.
func (f Ports) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var o resource.Observed
	var err error
	switch f.Tool {
	case "firewalld":
		o, err = f.observeFirewalld(ctx, env)
	case "ufw":
		o, err = f.observeUFW(ctx, env)
	default:
		return o, fmt.Errorf("unsupported firewall %q", f.Tool)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil // the firewall is not installed
	}
	return o, err
}

// addedRules records the rules that Kubewright added to a firewall. It is written before they are added.
type addedRules struct {
	// Zone is the firewalld zone in which the ports were opened.
	Zone string `json:"zone,omitempty"`
	// Was holds each rule's original state, keyed by rule.key.
	Was map[string]string `json:"was"`
}

func (f Ports) record() resource.Record[addedRules] {
	return resource.Record[addedRules]{Path: resource.Dir + "/firewall-" + f.name() + ".json"}
}

// writeRecord writes the record, or removes it if it is empty.
func (f Ports) writeRecord(env *resource.Env, record addedRules) error {
	if len(record.Was) == 0 {
		return env.Files.Remove(f.record().Path)
	}
	return f.record().Write(env, record)
}

// rules returns the recorded rules in sorted order.
func (a *addedRules) rules() []rule {
	var rules []rule
	for _, key := range slices.Sorted(maps.Keys(a.Was)) {
		kind, what, _ := strings.Cut(key, " ")
		rules = append(rules, rule{kind: kind, what: what})
	}
	return rules
}

// remember records the observed zone and the observed state of rules that are about to be added. A rule that is already
// recorded keeps its original state.
func (a *addedRules) remember(rules []rule, o resource.Observed) {
	a.Zone = o.Value("zone")
	if a.Was == nil {
		a.Was = map[string]string{}
	}
	for _, r := range rules {
		if _, known := a.Was[r.key()]; !known {
			a.Was[r.key()] = o.Value(r.key())
		}
	}
}

// forget deletes rules from the record.
func (a *addedRules) forget(rules []rule) {
	for _, r := range rules {
		delete(a.Was, r.key())
	}
}

// unwanted returns the rules that Kubewright added and that are no longer wanted.
func (f Ports) unwanted(record addedRules) []rule {
	wanted := f.rules()
	return slices.DeleteFunc(record.rules(), func(r rule) bool { return slices.Contains(wanted, r) })
}

// obsoletePrefix starts the keys of the observed values for rules that are no longer wanted.
const obsoletePrefix = "no more "

// firewalldState returns the rule's state, given firewalld's runtime and permanent configuration.
func (r rule) firewalldState(runtime, permanent []string) string {
	switch now, boot := r.coveredBy(runtime), r.coveredBy(permanent); {
	case now && boot:
		return firewallOpen
	case now:
		return firewallRuntimeOnly
	case boot:
		return firewallPermanentOnly
	}
	return firewallClosed
}

// coveredBy reports whether the open ports, protocols and sources include this rule. Ports are compared by number,
// because firewalld merges adjacent ports into ranges, and several ranges together may cover the rule.
func (r rule) coveredBy(open []string) bool {
	if r.kind == "protocol" {
		return slices.Contains(open, r.what)
	}
	if r.kind == "source" {
		return slices.ContainsFunc(open, func(s string) bool { return sourceName(s) == r.what })
	}

	want, ok := parsePorts(r.what)
	if !ok {
		return slices.Contains(open, r.what)
	}

	var ranges []portRange
	for _, s := range open {
		if p, ok := parsePorts(s); ok && p.protocol == want.protocol {
			ranges = append(ranges, p)
		}
	}

	slices.SortFunc(ranges, func(a, b portRange) int { return cmp.Compare(a.first, b.first) })
	next := want.first // the first port that is not known to be open
	for _, p := range ranges {
		if p.first <= next {
			next = max(next, p.last+1)
		}
	}
	return next > want.last
}

// portRange is an inclusive range of ports of one protocol.
type portRange struct {
	first, last int
	protocol    string
}

// parsePorts parses "6443/tcp" and "30000-32767/tcp".
func parsePorts(s string) (portRange, bool) {
	ports, protocol, ok := strings.Cut(s, "/")
	first, last, isRange := strings.Cut(ports, "-")
	if !isRange {
		last = first
	}
	a, errA := strconv.Atoi(first)
	b, errB := strconv.Atoi(last)
	return portRange{first: a, last: b, protocol: protocol}, ok && errA == nil && errB == nil && a <= b
}

// observeUFW records the state of each wanted rule, and of each rule that Kubewright added but no longer wants.
func (f Ports) observeUFW(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	added, err := env.Output(ctx, "ufw", "show", "added")
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, r := range f.rules() {
		o.Values[r.key()] = r.ufwState(added)
		if r.what == "vrrp" && o.Value(r.key()) == firewallClosed {
			if err := r.observeVRRP(ctx, env, &o, f.VRRPOverIPv6); err != nil {
				return resource.Observed{}, err
			}
		}
	}

	record, err := f.record().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	for _, r := range f.unwanted(record) {
		o.Values[obsoletePrefix+r.key()] = r.ufwState(added)
	}
	return o, nil
}

// observeVRRP handles ufw before 0.36.2, which has no command for VRRP, so the user must add the rule manually. With
// such a version, it marks the rule as open in o if ufw's before.rules accept VRRP, and otherwise blocks the resource.
func (r rule) observeVRRP(ctx context.Context, env *resource.Env, o *resource.Observed, ipv6 bool) error {
	dryRun, err := env.Exec.Run(ctx, resource.Command{Name: "ufw", Args: append([]string{"--dry-run"}, r.ufw()...)})
	if err != nil {
		return err
	}
	if !strings.Contains(dryRun.Stderr, "Unsupported protocol") { // this ufw supports VRRP
		return nil
	}

	path := "/etc/ufw/before.rules"
	chain := "ufw-before-input"
	if ipv6 {
		path = "/etc/ufw/before6.rules"
		chain = "ufw6-before-input"
	}

	rulesFile, err := files.ReadText(env, path)
	acceptsVRRP := regexp.MustCompile(`(?m)^-[AI] ` + chain + ` .*-p (112|vrrp) .*-j ACCEPT`) // 112 is VRRP's number
	if acceptsVRRP.MatchString(rulesFile.Text) {
		o.Values[r.key()] = firewallOpen
	} else {
		o.Blocked = "this version of ufw cannot allow VRRP: add \"-A " + chain + " -p 112 -j ACCEPT\" " +
			"before COMMIT in " + path + ", then run \"ufw reload\""
	}
	return err
}

// ufwState returns the rule's state, given the output of "ufw show added".
func (r rule) ufwState(added string) string {
	want := "ufw " + strings.Join(r.ufw(), " ")
	for line := range strings.Lines(added) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), want); ok &&
			(rest == "" || strings.HasPrefix(rest, " comment ")) {
			return firewallOpen
		}
	}
	return firewallClosed
}

// ufw returns the rule in ufw(8) syntax.
func (r rule) ufw() []string {
	switch r.kind {
	case "source":
		return []string{"allow", "from", r.what}
	case forwardedFrom:
		return []string{"route", "allow", "from", r.what}
	case forwardedTo:
		return []string{"route", "allow", "to", r.what}
	case "protocol":
		return []string{"allow", "to", "any", "proto", r.what} // the form in which "show added" always lists it
	}
	return []string{"allow", strings.ReplaceAll(r.what, "-", ":")}
}

// Diff lists the rules to add and the rules to remove.
func (f Ports) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return nil
	}
	var changes []resource.Change
	for _, r := range f.forZone(o.Value("zone")).rules() {
		if state := o.Value(r.key()); state != firewallOpen {
			changes = append(changes, resource.Change{What: r.key(), Old: state, New: firewallOpen})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if key, ok := strings.CutPrefix(name, obsoletePrefix); ok {
			changes = append(changes, resource.Change{What: key, Old: o.Value(name), New: firewallClosed,
				Why: "opened by Kubewright and no longer needed"})
		}
	}
	return changes
}

// Apply adds and removes rules, in both the runtime and the permanent configuration.
func (f Ports) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	record, err := f.record().Read(env)
	if err != nil {
		return err
	}

	f = f.forZone(o.Value("zone"))
	obsolete := f.unwanted(record)
	if record.Zone != "" && record.Zone != o.Value("zone") {
		obsolete = record.rules() // the zone changed, so all recorded rules are obsolete
	}

	// Remove first: an obsolete rule, such as a port range, may cover wanted rules, which then have to be added.
	if len(obsolete) > 0 {
		if err := f.removeRules(ctx, env, obsolete, record, o); err != nil {
			return err
		}
		record.forget(obsolete)
		if err := f.writeRecord(env, record); err != nil {
			return err
		}

		o, err = f.Observe(ctx, env)
		if err != nil {
			return err
		}
	}

	missing := slices.DeleteFunc(f.rules(), func(r rule) bool { return o.Value(r.key()) == firewallOpen })
	if len(missing) == 0 {
		return nil
	}

	// Record the rules before adding them, so that Undo also finds them after an interruption.
	record.remember(missing, o)
	if err := f.writeRecord(env, record); err != nil {
		return err
	}
	return f.addRules(ctx, env, missing, o)
}

// addRules adds rules to the firewall.
func (f Ports) addRules(ctx context.Context, env *resource.Env, rules []rule, o resource.Observed) error {
	if f.Tool != "ufw" {
		return changeFirewalld(ctx, env, firewalldCommand(o), o.Value("zone"), "add", rules, o.Values)
	}

	for _, r := range rules {
		if _, err := env.Output(ctx, "ufw", append(r.ufw(), "comment", "kubewright")...); err != nil {
			return err
		}
	}
	return nil
}

// removeRules removes rules that Kubewright added. With firewalld, a rule stays in the runtime or the permanent
// configuration if record.Was shows that it was there before.
func (f Ports) removeRules(ctx context.Context, env *resource.Env, rules []rule, record addedRules,
	o resource.Observed) error {
	if f.Tool != "ufw" {
		err := changeFirewalld(ctx, env, firewalldCommand(o), record.Zone, "remove", rules, record.Was)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // firewalld is no longer installed
		}
		return err
	}

	added, err := env.Output(ctx, "ufw", "show", "added")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // ufw is no longer installed
	}
	if err != nil {
		return err
	}

	for _, r := range rules {
		if r.ufwState(added) != firewallOpen {
			continue // only rules that exist can be deleted
		}
		command := r.ufw() // "delete" goes before "allow"
		command = slices.Insert(command, slices.Index(command, "allow"), "delete")
		if _, err := env.Output(ctx, "ufw", command...); err != nil {
			return err
		}
	}
	return nil
}

// Undo removes all rules that Kubewright added, in this or any earlier run.
func (f Ports) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	record, err := f.record().Read(env)
	if err != nil || len(record.Was) == 0 {
		return err
	}
	o, err := f.Observe(ctx, env)
	if err != nil {
		return err
	}
	if err := f.removeRules(ctx, env, record.rules(), record, o); err != nil {
		return err
	}
	return env.Files.Remove(f.record().Path)
}

// Empty calls Undo. It covers a resource that needed no change at first but has added rules since.
func (f Ports) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return f.Undo(ctx, env, previous)
}
