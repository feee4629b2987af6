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

// Target is a host to connect to, as the cluster file has it. What it leaves out, ~/.ssh/config may say.
type Target struct {
	Name    string // for messages
	Address string // IP address, DNS name, or a Host of ~/.ssh/config
	Port    int    // 22 if neither this nor ~/.ssh/config says
	User    string // root if neither this nor ~/.ssh/config says
	Key     string // file of a private key, the only one to try
	Bastion string // to go through: [user@]address[:port]
}

// route is how a target is reached: all that is needed to connect.
type route struct {
	name    string // for messages
	given   string // the address of the target
	address string // host:port
	via     *route // the bastion
	proxy   string // the command to go through

	principal string   // that its certificate has to be for
	knownAs   string   // in known hosts: the principal, or [principal]:port
	known     []string // files of known hosts; new ones are added to the first
	revoked   []string // files of revoked keys
	checking  string   // StrictHostKeyChecking
	hash      bool     // its name is hashed when it is added

	user         string   // to log in as
	keys         []string // files to try, those that exist
	certificates []string // files; those beside the keys if none
	only         bool     // not the keys of an agent that are in no such file
	agent        string   // socket; empty for none
}

// id tells routes apart: two of one id may share a connection.
func (r *route) id() string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%s@%s %s %q %q %q %t %s %q < %s", r.user, r.address, r.knownAs, r.known, r.keys,
		r.certificates, r.only, r.agent, r.proxy, r.via.id())
}

// maxBastions bounds how many bastions may be behind each other.
const maxBastions = 4

// resolve finds how a target is reached. Depth is how many hosts are behind it.
func (w *workstation) resolve(ctx context.Context, t Target, depth int) (*route, error) {
	s, err := w.settings(ctx, t)
	if err != nil {
		return nil, err
	}
	r, err := s.route(t.Name)
	if err != nil {
		return nil, err
	}
	r.keys = slices.DeleteFunc(r.keys, func(file string) bool { return !exists(file) && !exists(file+".pub") })
	key := w.expandHome(strings.ReplaceAll(t.Key, "%d", w.Home))
	if key != "" {
		if beside := filepath.Join(w.Dir, key); !filepath.IsAbs(key) && exists(beside) {
			key = beside
		}
		if r.keys, r.only = []string{key}, true; !exists(key) {
			return nil, fmt.Errorf("the key %s does not exist", t.Key)
		}
	}
	if !s.enabled("proxyjump") {
		return r, nil
	}
	bastion := t.Bastion
	if bastion == "" {
		if bastion, err = s.expand(s.value("proxyjump"), forName); err != nil {
			return nil, fmt.Errorf("%s: %w", s.options["proxyjump"][0].place, err)
		}
	}
	if depth == maxBastions {
		return nil, fmt.Errorf("there are more than %d bastions behind each other; does %s go through itself?",
			maxBastions, bastion)
	}
	// a,b goes through a to b.
	before, last := cutLast(bastion)
	via := Target{Name: "the bastion " + last, Bastion: before}
	if via.User, via.Address, via.Port, err = splitBastion(last); err != nil {
		return nil, err
	}
	if r.via, err = w.resolve(ctx, via, depth+1); err != nil {
		return nil, err
	}
	for hop := r.via; hop != nil; hop = hop.via {
		if hop.address == r.address && hop.user == r.user {
			return nil, fmt.Errorf("it would be reached through itself (%s)", bastion)
		}
		// The host's own key may open the bastion, too.
		if key != "" && !slices.Contains(hop.keys, key) {
			hop.keys = append(hop.keys, key)
		}
	}
	return r, nil
}

// route is what settings come to, but for bastions.
func (s *settings) route(name string) (*route, error) {
	r := &route{
		name: name, given: s.original, address: net.JoinHostPort(s.host(), s.port()), user: s.user(),
		principal: cmp.Or(strings.ToLower(s.value("hostkeyalias")), s.host()),
		known:     s.paths("userknownhostsfile", s.on.KnownHosts...), revoked: s.paths("revokedhostkeys"),
		checking: cmp.Or(s.value("stricthostkeychecking"), "ask"), hash: s.enabled("hashknownhosts"),
		keys: s.paths("identityfile", "~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa", "~/.ssh/id_ed25519_sk",
			"~/.ssh/id_ecdsa_sk"),
		certificates: s.paths("certificatefile"), only: s.enabled("identitiesonly"), agent: s.agent(),
	}
	if s.unsafe != nil {
		return nil, s.unsafe
	}
	if r.knownAs = r.principal; s.value("hostkeyalias") == "" && s.port() != "22" {
		r.knownAs = "[" + r.principal + "]:" + s.port()
	}
	if len(r.known) == 0 {
		o := s.options["userknownhostsfile"][0]
		return nil, fmt.Errorf("%s has UserKnownHostsFile %s for %s, so it would be a stranger every time: Kubewright "+
			"needs to remember hosts", o.place, o.args[0], name)
	}
	system := filepath.Join(s.on.System, "ssh_known_hosts")
	r.known = append(r.known, s.paths("globalknownhostsfile", system, system+"2")...)
	if s.enabled("proxycommand") {
		var err error
		if r.proxy, err = s.expand(s.value("proxycommand"), forShell); err != nil {
			return nil, fmt.Errorf("%s: %w", s.options["proxycommand"][0].place, err)
		}
	}
	return r, nil
}

// agent is the socket of the ssh-agent to use; empty for none.
func (s *settings) agent() string {
	switch value := s.value("identityagent"); {
	case value == "SSH_AUTH_SOCK":
		return s.on.Agent
	case strings.HasPrefix(value, "$") && !strings.HasPrefix(value, "${"):
		return os.Getenv(value[1:])
	}
	return cmp.Or(s.paths("identityagent", s.on.Agent)...)
}

func cutLast(list string) (before, last string) {
	i := strings.LastIndex(list, ",")
	return list[:max(i, 0)], list[i+1:]
}

// splitBastion takes [user@]address[:port] apart.
func splitBastion(s string) (user, address string, port int, err error) {
	rest := strings.TrimPrefix(s, "ssh://")
	if i := strings.LastIndex(rest, "@"); i >= 0 { // users of a domain have one in their name
		user, rest = rest[:i], rest[i+1:]
	}
	address = rest
	if host, p, err := net.SplitHostPort(rest); err == nil {
		if port, err = strconv.Atoi(p); err != nil {
			return "", "", 0, fmt.Errorf("the bastion %q: expected [user@]address[:port]", s)
		}
		address = host
	}
	address = strings.Trim(address, "[]")
	if address == "" {
		return "", "", 0, fmt.Errorf("the bastion %q: expected [user@]address[:port]", s)
	}
	return user, address, port, nil
}
