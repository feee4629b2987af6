package firewall

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// The programs that configure firewalld while it runs and while it is stopped. A stopped firewalld needs the rules too:
// it loads its permanent configuration at the next boot.
const (
	firewallCmd        = "firewall-cmd"
	firewallOfflineCmd = "firewall-offline-cmd"
)

// firewalldStopped is the exit code of firewall-cmd(1) when firewalld is not running.
const firewalldStopped = 252

// daemonValue names the observed value that is "stopped" when firewalld is not running.
const daemonValue = "daemon"

// firewalldCommand returns the program that configures firewalld in the observed state.
func firewalldCommand(o resource.Observed) string {
	if o.Value(daemonValue) == "stopped" {
		return firewallOfflineCmd
	}
	return firewallCmd
}

// observeFirewalld records whether firewalld is stopped, the "zone" that gets the ports, and the state of each wanted
// rule and of each rule that Kubewright added but no longer wants.
func (f Ports) observeFirewalld(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	state, err := env.Exec.Run(ctx, resource.Command{Name: firewallCmd, Args: []string{"--state"}})
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if state.Code == firewalldStopped {
		o.Values[daemonValue] = "stopped"
	}
	command := firewalldCommand(o)
	record, err := f.record().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}

	zone, err := f.zone(ctx, env, command, record.Zone)
	if err != nil {
		return resource.Observed{}, err
	}
	o.Values["zone"] = zone
	// zone is "" for an interface in the default zone, which needs no rules: forZone drops them. The recorded zone may
	// still have obsolete rules, so that zone is then inspected.
	f = f.forZone(zone)
	zone = cmp.Or(zone, record.Zone)
	if len(f.rules())+len(record.Was) == 0 { // no rule is wanted, and none was added
		return o, nil
	}

	runtime, err := firewalldRules(ctx, env, command, zone)
	permanent := runtime // the offline command lists the permanent configuration, and there is no other
	if err == nil && command == firewallCmd {
		permanent, err = firewalldRules(ctx, env, command, zone, "--permanent")
	}
	if err != nil {
		return resource.Observed{}, err
	}

	for _, r := range f.rules() {
		o.Values[r.key()] = r.firewalldState(runtime, permanent)
	}

	for _, r := range f.unwanted(record) {
		o.Values[obsoletePrefix+r.key()] = r.firewalldState(runtime, permanent)
	}
	return o, nil
}

// firewalldRules lists the ports and protocols of a zone, and the trusted sources.
func firewalldRules(ctx context.Context, env *resource.Env, command, zone string, flags ...string) ([]string, error) {
	var open []string
	for _, query := range [][]string{{"--zone=" + zone, "--list-ports"}, {"--zone=" + zone, "--list-protocols"},
		{"--zone=trusted", "--list-sources"}} {
		list, err := env.Output(ctx, command, slices.Concat(flags, query)...)
		if err != nil {
			return nil, err
		}
		open = append(open, strings.Fields(list)...)
	}
	return open, nil
}

// zone returns the firewalld zone in which to open the ports: the zone of f.Interface, or the default zone if no
// interface is set. It returns "" if the interface is in the default zone, because it then needs no rules of its own.
// command is firewall-cmd or firewall-offline-cmd. recorded is the zone in which Kubewright opened the ports before.
func (f Ports) zone(ctx context.Context, env *resource.Env, command, recorded string) (string, error) {
	defaultZone, err := env.Output(ctx, command, "--get-default-zone")
	defaultZone = strings.TrimSpace(defaultZone)
	if err != nil || f.Interface == "" {
		return defaultZone, err
	}

	out, err := env.Exec.Run(ctx,
		resource.Command{Name: command, Args: []string{"--get-zone-of-interface=" + f.Interface}})
	zone := strings.TrimSpace(out.Stdout)
	switch {
	case err != nil:
		return "", err
	case strings.Contains(out.Stdout+out.Stderr, "no zone"):
		zone = ""
	case out.Code != 0:
		return "", fmt.Errorf("querying firewalld for the zone of %s: %s", f.Interface, out.Last())
	}

	if command == firewallOfflineCmd {
		// firewalld is stopped. Network services such as NetworkManager assign zones when it starts, so its own files
		// may name no zone for the interface. Fall back to the recorded zone, so that its ports are not closed.
		zone = cmp.Or(networkManagerZone(ctx, env, f.Interface), zone, recorded)
	}
	if zone == defaultZone {
		return "", nil
	}
	return zone, nil
}

// networkManagerZone returns the zone that NetworkManager assigns to an interface. It returns "" if there is none, or
// if NetworkManager is not installed, is not running, or does not manage the interface.
func networkManagerZone(ctx context.Context, env *resource.Env, device string) string {
	connection, err := env.Output(ctx, "nmcli", "--escape", "no", "--get-values", "GENERAL.CONNECTION",
		"device", "show", device)
	connection = strings.TrimSpace(connection)
	if err != nil || connection == "" {
		return ""
	}
	zone, err := env.Output(ctx, "nmcli", "--get-values", "connection.zone",
		"connection", "show", "--active", "id", connection)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(zone)
}

// changeFirewalld adds or removes rules; verb is "add" or "remove". It changes the permanent and then the runtime
// configuration, each only where original shows the rule as closed. original holds the state of each rule before
// Kubewright added it, so a rule that the user opened is neither added nor removed.
func changeFirewalld(ctx context.Context, env *resource.Env, command, zone, verb string, rules []rule,
	original map[string]string) error {
	// change updates either the permanent or the runtime configuration. openInOther is the state of a rule that is open
	// only in the other configuration, and so is closed in this one.
	change := func(openInOther string, flags ...string) error {
		args := map[string][]string{} // by kind of rule
		for _, r := range rules {
			if state := original[r.key()]; state == firewallClosed || state == openInOther {
				args[r.kind] = append(args[r.kind], fmt.Sprintf("--%s-%s=%s", verb, r.kind, r.what))
			}
		}

		// A source gets access to all ports by being in the trusted zone.
		zoneByKind := map[string]string{"port": zone, "protocol": zone, "source": "trusted"}
		for kind, kindZone := range zoneByKind {
			if len(args[kind]) == 0 {
				continue
			}
			all := slices.Concat(flags, []string{"--zone=" + kindZone}, args[kind])
			if _, err := env.Output(ctx, command, all...); err != nil {
				return err
			}
		}
		return nil
	}

	if command == firewallOfflineCmd {
		return change(firewallRuntimeOnly) // a stopped firewalld has only the permanent configuration
	}
	if err := change(firewallRuntimeOnly, "--permanent"); err != nil {
		return err
	}
	return change(firewallPermanentOnly)
}
