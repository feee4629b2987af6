package ssh

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Target is a host to connect to, as specified in the cluster file. Unset fields may be set by ~/.ssh/config.
type Target struct {
	Name    string // for messages
	Address string // IP address, DNS name, or a Host alias in ~/.ssh/config
	Port    int    // defaults to the value in ~/.ssh/config, then 22
	User    string // defaults to the value in ~/.ssh/config, then root
	Key     string // private key file; if set, no other key is tried
	Bastion string // jump host: [user@]address[:port]
}

// route holds everything that is needed to connect to a target.
type route struct {
	name    string // for messages
	given   string // the target's address as given
	address string // host:port
	via     *route // the bastion
	proxy   string // the ProxyCommand

	isBastion bool

	principal       string   // the name that a host certificate must be valid for
	knownAs         string   // the name in known_hosts: principal, or [principal]:port
	knownHostsFiles []string // known hosts files; new hosts are added to the first
	revoked         []string // RevokedHostKeys files
	strictChecking  string   // StrictHostKeyChecking
	hash            bool     // HashKnownHosts

	user           string   // the login user
	keys           []string // existing key files to try
	certificates   []string // certificate files; if empty, those next to the keys are used
	identitiesOnly bool     // IdentitiesOnly: skip agent keys that are not in the key files
	agent          string   // agent socket; empty for no agent
}

// id returns a key that identifies the route. Routes with the same ID can share a connection.
func (r *route) id() string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%s@%s %s %q %q %q %t %s %q < %s", r.user, r.address, r.knownAs, r.knownHostsFiles, r.keys,
		r.certificates, r.identitiesOnly, r.agent, r.proxy, r.via.id())
}

// maxBastions limits the length of a chain of bastions.
const maxBastions = 4

// resolve computes the route to a target, including its bastions, from the target's fields and the SSH configuration.
// depth is the number of hops between the target and the final host.
func (w *workstation) resolve(ctx context.Context, t Target, depth int) (*route, error) {
	s, err := w.settings(ctx, t)
	if err != nil {
		return nil, err
	}
	r, err := s.route(t.Name)
	if err != nil {
		return nil, err
	}

	// A .pub file alone is enough, because ssh-agent may hold the private key.
	r.keys = slices.DeleteFunc(r.keys, func(file string) bool { return !exists(file) && !exists(file+".pub") })
	key := w.keyPath(t.Key)
	if key != "" { // a key in the cluster file replaces all others
		if !exists(key) {
			return nil, fmt.Errorf("key file %s does not exist", t.Key)
		}
		r.keys = []string{key}
		r.identitiesOnly = true
	}

	if !s.enabled("proxyjump") {
		return r, nil
	}

	// A bastion in the cluster file counts as ProxyJump too, but is used without expanding tokens.
	bastion := t.Bastion
	if bastion == "" {
		if bastion, err = s.expand(s.value("proxyjump"), forName); err != nil {
			return nil, fmt.Errorf("%s: %w", s.options["proxyjump"][0].place, err)
		}
	}
	if r.via, err = w.resolveBastion(ctx, bastion, depth); err != nil {
		return nil, err
	}

	for hop := r.via; hop != nil; hop = hop.via {
		if hop.address == r.address && hop.user == r.user {
			return nil, fmt.Errorf("the host is its own bastion (%s)", bastion)
		}
		// Try the host's key on the bastion too.
		if key != "" && !slices.Contains(hop.keys, key) {
			hop.keys = append(hop.keys, key)
		}
	}
	return r, nil
}

// keyPath expands the name of a target's key file. A relative name is looked up in w.Dir first.
func (w *workstation) keyPath(name string) string {
	key := w.expandHome(strings.ReplaceAll(name, "%d", w.Home))
	if key == "" || filepath.IsAbs(key) {
		return key
	}
	if inDir := filepath.Join(w.Dir, key); exists(inDir) {
		return inDir
	}
	return key
}

// resolveBastion computes the route to the last bastion in a comma-separated list. depth is that of the target behind
// the bastion.
func (w *workstation) resolveBastion(ctx context.Context, list string, depth int) (*route, error) {
	if depth == maxBastions {
		return nil, fmt.Errorf("more than %d chained bastions; is %s configured as its own bastion?",
			maxBastions, list)
	}

	// In the list "a,b", b is reached through a.
	before, last := cutLast(list)
	target := Target{Name: "bastion " + last, Bastion: before}
	var err error
	if target.User, target.Address, target.Port, err = splitBastion(last); err != nil {
		return nil, err
	}

	r, err := w.resolve(ctx, target, depth+1)
	if err != nil {
		return nil, err
	}
	r.isBastion = true
	return r, nil
}

// route converts the settings to a route, without resolving bastions.
func (s *settings) route(name string) (*route, error) {
	r := &route{
		name:    name,
		given:   s.original,
		address: net.JoinHostPort(s.host(), s.port()),
		user:    s.user(),

		// How to verify the host's key.
		principal:       cmp.Or(strings.ToLower(s.value("hostkeyalias")), s.host()),
		knownHostsFiles: s.paths("userknownhostsfile", s.local.KnownHosts...),
		revoked:         s.paths("revokedhostkeys"),
		strictChecking:  cmp.Or(s.value("stricthostkeychecking"), "ask"),
		hash:            s.enabled("hashknownhosts"),

		// Which keys to log in with.
		keys: s.paths("identityfile",
			"~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa", "~/.ssh/id_ed25519_sk", "~/.ssh/id_ecdsa_sk"),
		certificates:   s.paths("certificatefile"),
		identitiesOnly: s.enabled("identitiesonly"),
		agent:          s.agent(),
	}

	// Fail if a security-sensitive line, such as RevokedHostKeys, could not be applied. This check must follow the
	// calls of s.paths above, which can also set s.unsafe.
	if s.unsafe != nil {
		return nil, s.unsafe
	}

	// As in ssh(1), known_hosts lists a host with its port, unless the port is 22 or the host has a HostKeyAlias.
	r.knownAs = r.principal
	if s.value("hostkeyalias") == "" && s.port() != "22" {
		r.knownAs = "[" + r.principal + "]:" + s.port()
	}
	if len(r.knownHostsFiles) == 0 { // UserKnownHostsFile is "none" or /dev/null
		o := s.options["userknownhostsfile"][0]
		return nil, fmt.Errorf("%s sets UserKnownHostsFile %s for %s, so its host key would be unknown on every "+
			"connection; Kubewright requires a known hosts file", o.place, o.args[0], name)
	}

	system := filepath.Join(s.local.System, "ssh_known_hosts")
	r.knownHostsFiles = append(r.knownHostsFiles, s.paths("globalknownhostsfile", system, system+"2")...)
	if s.enabled("proxycommand") {
		var err error
		if r.proxy, err = s.expand(s.value("proxycommand"), forShell); err != nil {
			return nil, fmt.Errorf("%s: %w", s.options["proxycommand"][0].place, err)
		}
	}
	return r, nil
}

// agent returns the socket of the ssh-agent to use, or "" for none.
func (s *settings) agent() string {
	switch value := s.value("identityagent"); {
	case value == "SSH_AUTH_SOCK":
		return s.local.Agent
	case strings.HasPrefix(value, "$") && !strings.HasPrefix(value, "${"):
		return os.Getenv(value[1:])
	}
	return cmp.Or(s.paths("identityagent", s.local.Agent)...)
}

func cutLast(list string) (before, last string) {
	i := strings.LastIndex(list, ",")
	return list[:max(i, 0)], list[i+1:]
}

// splitBastion parses [user@]address[:port].
func splitBastion(s string) (user, address string, port int, err error) {
	rest := strings.TrimPrefix(s, "ssh://")
	if before, after, found := strings.CutLast(rest, "@"); found { // domain user names contain an @ too
		user = before
		rest = after
	}
	address = rest
	if host, p, err := net.SplitHostPort(rest); err == nil {
		if port, err = strconv.Atoi(p); err != nil {
			return "", "", 0, fmt.Errorf("invalid bastion %q: expected [user@]address[:port]", s)
		}
		address = host
	}

	address = strings.Trim(address, "[]")
	if address == "" {
		return "", "", 0, fmt.Errorf("invalid bastion %q: expected [user@]address[:port]", s)
	}
	return user, address, port, nil
}
