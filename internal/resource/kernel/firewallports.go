package kernel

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

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// FirewallPorts is what a firewall of the machine lets in. Where the firewall is not there, everything is let in. What
// Kubewright let in and is not wanted any more is blocked again; what others let in stays, wanted or not.
type FirewallPorts struct {
	Tool string `json:"tool"` // "firewalld" or "ufw"
	// Ports that all may reach: "6443/tcp", "30000-32767/tcp".
	Ports []string `json:"ports,omitempty"`
	// Protocols that all may use which have no ports: "vrrp".
	Protocols []string `json:"protocols,omitempty"`
	// Sources are addresses or ranges (CIDR) that may reach all ports, and what the machine forwards from and to them.
	Sources []string `json:"sources,omitempty"`
	// Interface has firewalld let them in by the zone of that interface, and do nothing if that is the default zone.
	Interface string `json:"interface,omitempty"`
}

// ID is the tool.
func (f FirewallPorts) ID() resource.ID { return resource.ID{Kind: "firewall", Name: f.name()} }

func (f FirewallPorts) name() string {
	if f.Interface != "" {
		return f.Tool + "-interface"
	}
	return f.Tool
}

// within is what is wanted in the zone that was found.
func (f FirewallPorts) within(zone string) FirewallPorts {
	if f.Interface != "" && zone == "" {
		f.Ports, f.Protocols, f.Sources = nil, nil, nil
	}
	return f
}

// How far something is let in, as observed.
const (
	firewallOpen   = "open"
	firewallClosed = "closed"
	firewallNow    = "open until a restart"
	firewallBoot   = "open after a restart"
)

// rule is one port, protocol or source that is let in, or a range from or to which packets are forwarded.
type rule struct {
	kind string // "port", "protocol", "source", forwardedFrom or forwardedTo
	what string // "6443/tcp", "vrrp", "10.0.0.0/8"
}

// What ufw forwards has rules of its own; without them it drops the packets of Pods. firewalld forwards what comes from
// its zone "trusted".
const (
	forwardedFrom = "forwarded-from"
	forwardedTo   = "forwarded-to"
)

// key is its name among what is observed.
func (r rule) key() string { return r.kind + " " + r.what }

func (f FirewallPorts) rules() []rule {
	var rules []rule
	for _, p := range f.Ports {
		rules = append(rules, rule{"port", p})
	}
	for _, p := range f.Protocols {
		rules = append(rules, rule{"protocol", p})
	}
	for _, s := range f.Sources {
		rules = append(rules, rule{"source", sourceName(s)})
		if f.Tool == "ufw" {
			rules = append(rules, rule{forwardedFrom, sourceName(s)}, rule{forwardedTo, sourceName(s)})
		}
	}
	return rules
}

// sourceName is a source as firewalls write it: a range of one address is that address.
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

// Observe asks the firewall for each port and source.
func (f FirewallPorts) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var o resource.Observed
	var err error
	switch f.Tool {
	case "firewalld":
		o, err = f.observeFirewalld(ctx, env)
	case "ufw":
		o, err = f.observeUFW(ctx, env)
	default:
		return o, fmt.Errorf("the firewall %q is none that this program knows", f.Tool)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil
	}
	return o, err
}

// letIn is what Kubewright let in through a firewall. It is written before that happens.
type letIn struct {
	// Zone of firewalld that has the ports.
	Zone string `json:"zone,omitempty"`
	// Was is how far each was open before, by rule.key.
	Was map[string]string `json:"was"`
}

func (f FirewallPorts) record() resource.Record[letIn] {
	return resource.Record[letIn]{
		Path: resource.Dir + "/firewall-" + f.name() + ".json", IfRemoved: "what was let in stays so",
	}
}

// writeRecord removes it when there is nothing to remember.
func (f FirewallPorts) writeRecord(env *resource.Env, in letIn) error {
	if len(in.Was) == 0 {
		return env.Files.Remove(f.record().Path)
	}
	return f.record().Write(env, in)
}

// rulesOf are the rules that are remembered, sorted.
func (in letIn) rulesOf() []rule {
	var rules []rule
	for _, key := range slices.Sorted(maps.Keys(in.Was)) {
		kind, what, _ := strings.Cut(key, " ")
		rules = append(rules, rule{kind, what})
	}
	return rules
}

// unwanted are rules that Kubewright let in and that are not wanted any more.
func (f FirewallPorts) unwanted(in letIn) []rule {
	wanted := f.rules()
	return slices.DeleteFunc(in.rulesOf(), func(r rule) bool { return slices.Contains(wanted, r) })
}

// noMore begins the names of values that say how far something is open that is not wanted any more.
const noMore = "no more "

// howFar a port or source is open, by what firewalld lists now and for its next start.
func (r rule) howFar(now, boot []string) string {
	switch now, boot := r.among(now), r.among(boot); {
	case now && boot:
		return firewallOpen
	case now:
		return firewallNow
	case boot:
		return firewallBoot
	}
	return firewallClosed
}

// among says whether ports or sources that are let in hold this one. firewalld merges neighbouring ports into ranges.
func (r rule) among(open []string) bool {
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

// portRange is some ports of a protocol, both ends included.
type portRange struct {
	first, last int
	protocol    string
}

// parsePorts reads "6443/tcp" and "30000-32767/tcp".
func parsePorts(s string) (portRange, bool) {
	ports, protocol, ok := strings.Cut(s, "/")
	first, last, isRange := strings.Cut(ports, "-")
	if !isRange {
		last = first
	}
	a, errA := strconv.Atoi(first)
	b, errB := strconv.Atoi(last)
	return portRange{a, b, protocol}, ok && errA == nil && errB == nil && a <= b
}

func (f FirewallPorts) observeUFW(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	added, err := env.Output(ctx, "ufw", "show", "added")
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, r := range f.rules() {
		o.Values[r.key()] = r.amongUFW(added)
		if r.what == "vrrp" && o.Value(r.key()) == firewallClosed {
			if err := r.observeVRRP(ctx, env, &o); err != nil {
				return resource.Observed{}, err
			}
		}
	}
	in, err := f.record().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	for _, r := range f.unwanted(in) {
		o.Values[noMore+r.key()] = r.amongUFW(added)
	}
	return o, nil
}

// observeVRRP is for ufw before 0.36.2, which has no command for that protocol: it takes a rule by hand.
func (r rule) observeVRRP(ctx context.Context, env *resource.Env, o *resource.Observed) error {
	said, err := env.Exec.Run(ctx, resource.Command{Name: "ufw", Args: append([]string{"--dry-run"}, r.ufw()...)})
	if err != nil || !strings.Contains(said.Stderr, "Unsupported protocol") {
		return err
	}
	const path = "/etc/ufw/before.rules"
	before, err := files.ReadText(env, path)
	if regexp.MustCompile(`(?m)^-[AI] ufw-before-input .*-p (112|vrrp) .*-j ACCEPT`).MatchString(before.Text) {
		o.Values[r.key()] = firewallOpen
	} else {
		o.Blocked = "this ufw is too old to let VRRP in: add \"-A ufw-before-input -p 112 -j ACCEPT\" before COMMIT " +
			"in " + path + " (for IPv6 also with ufw6-before-input in before6.rules), and run \"ufw reload\""
	}
	return err
}

// amongUFW says whether a rule is among those that "ufw show added" lists.
func (r rule) amongUFW(added string) string {
	want := "ufw " + strings.Join(r.ufw(), " ")
	for line := range strings.Lines(added) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), want); ok &&
			(rest == "" || strings.HasPrefix(rest, " comment ")) {
			return firewallOpen
		}
	}
	return firewallClosed
}

// ufw is the rule as ufw(8) writes it.
func (r rule) ufw() []string {
	switch r.kind {
	case "source":
		return []string{"allow", "from", r.what}
	case forwardedFrom:
		return []string{"route", "allow", "from", r.what}
	case forwardedTo:
		return []string{"route", "allow", "to", r.what}
	case "protocol":
		return []string{"allow", "to", "any", "proto", r.what} // "show added" lists it so, whatever it was added by
	}
	return []string{"allow", strings.ReplaceAll(r.what, "-", ":")}
}

// Diff names what is not let in, and what is to be blocked again.
func (f FirewallPorts) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return nil
	}
	var changes []resource.Change
	for _, r := range f.within(o.Value("zone")).rules() {
		if was := o.Value(r.key()); was != firewallOpen {
			changes = append(changes, resource.Change{What: r.key(), Old: was, New: firewallOpen})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if key, ok := strings.CutPrefix(name, noMore); ok {
			changes = append(changes, resource.Change{What: key, Old: o.Value(name), New: firewallClosed,
				Why: "Kubewright let it in, and nothing needs it any more"})
		}
	}
	return changes
}

// Apply lets them in, now and after a restart of the firewall.
func (f FirewallPorts) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	in, err := f.record().Read(env)
	if err != nil {
		return err
	}
	f = f.within(o.Value("zone"))
	gone := f.unwanted(in)
	if in.Zone != "" && in.Zone != o.Value("zone") {
		gone = in.rulesOf() // all of it is in a zone that does not count any more
	}
	// What goes goes first: it may have been what let in others, as ranges do.
	if len(gone) > 0 {
		if err := f.shut(ctx, env, gone, in, o); err != nil {
			return err
		}
		for _, r := range gone {
			delete(in.Was, r.key())
		}
		if err := f.writeRecord(env, in); err != nil {
			return err
		}
		if o, err = f.Observe(ctx, env); err != nil {
			return err
		}
	}
	missing := slices.DeleteFunc(f.rules(), func(r rule) bool { return o.Value(r.key()) == firewallOpen })
	if len(missing) == 0 {
		return nil
	}
	in.Zone = o.Value("zone")
	if in.Was == nil {
		in.Was = map[string]string{}
	}
	for _, r := range missing {
		if _, known := in.Was[r.key()]; !known {
			in.Was[r.key()] = o.Value(r.key())
		}
	}
	if err := f.writeRecord(env, in); err != nil {
		return err
	}
	if f.Tool == "ufw" {
		for _, r := range missing {
			if _, err := env.Output(ctx, "ufw", append(r.ufw(), "comment", "kubewright")...); err != nil {
				return err
			}
		}
		return nil
	}
	return firewalld(ctx, env, firewalldCommand(o), o.Value("zone"), "add", missing, o.Values)
}

// shut undoes what was let in, as far as it was not open before.
func (f FirewallPorts) shut(ctx context.Context, env *resource.Env, rules []rule, in letIn, o resource.Observed) error {
	if f.Tool != "ufw" {
		err := firewalld(ctx, env, firewalldCommand(o), in.Zone, "remove", rules, in.Was)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // firewalld is not installed any more
		}
		return err
	}
	added, err := env.Output(ctx, "ufw", "show", "added")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, r := range rules {
		if r.amongUFW(added) != firewallOpen {
			continue // ufw asks to be told what is there
		}
		command := r.ufw() // "delete" stands before "allow"
		command = slices.Insert(command, slices.Index(command, "allow"), "delete")
		if _, err := env.Output(ctx, "ufw", command...); err != nil {
			return err
		}
	}
	return nil
}

// Undo blocks again what Kubewright let in, now or when more was wanted.
func (f FirewallPorts) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	in, err := f.record().Read(env)
	if err != nil || len(in.Was) == 0 {
		return err
	}
	o, err := f.Observe(ctx, env)
	if err != nil {
		return err
	}
	if err := f.shut(ctx, env, in.rulesOf(), in, o); err != nil {
		return err
	}
	return env.Files.Remove(f.record().Path)
}

// Empty is Undo where there was nothing to do at first: rules may have come since.
func (f FirewallPorts) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return f.Undo(ctx, env, previous)
}
