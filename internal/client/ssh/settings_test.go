package ssh

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"
)

// TestSettingsLikeSSH compares our evaluation of configuration files with the output of ssh -G.
func TestSettingsLikeSSH(t *testing.T) {
	if _, err := exec.LookPath("ssh"); err != nil {
		t.Skip("ssh is not installed")
	}
	p := newPerson(t)
	t.Setenv("SITE", "lab")
	p.write("a.conf", "IdentityFile /a\nHost web\nPort 5\nHost nobody\n")
	p.write("b.conf", "Match final all\nIdentityFile /b\n")

	for _, config := range []string{
		"Host w?b *_1 !DB*\nPort 1\nHost db_1,web\nPort 2\nHost *.*.7 DB_1\nPort 3\nHost *\nPort 4",
		"HOST=web\r\n\tport = 7 # why\r\nIdentityFile \"/a b\"\nIdentityFile /c\\ d#e\nIdentityFile '/f\\'g'",
		"Host web\nHostName %h.Example\nMatch host *.EXAMPLE,db_1\nPort 8\nMatch originalhost web\nUser w",
		"Host web\nUser w\nMatch user w,ops\nPort 9\nMatch !user w localuser *\nIdentitiesOnly TRUE",
		"Match host web exec \"test %h:%p = web:22\"\nPort 10\nMatch !exec false\nUser e\nMatch exec false\nPort 1",
		"Match exec=true host=web\nPort 11\nMatch all\nHashKnownHosts yes\nStrictHostKeyChecking accept-new",
		"Host real\nPort 12\nHost web\nHostName Real\nMatch final host real\nUser f\nMatch final\nHostName late",
		"Host real\nPort 12\nHost web\nHostName real\nMatch canonical\nUser never",
		"Host web DB_1\nInclude DIR/*.conf /nowhere\nUser after\nHost db_1\nPort 13",
		"Host nobody\nInclude DIR/*.conf\nHost db_1\nPort 13",
		"Host web\nProxyJump j\nHost DB_1\nProxyCommand none\nHost *\nProxyCommand nc \"%h\" %p\nProxyJump k",
		"Host web\nProxyJump none\nHost *\nProxyJump a@j:2,k",
		"User u\nUserKnownHostsFile /%h-%n-%p-%r-%u-%i-%k-%L-%l-%% /${SITE}/%C\nUserKnownHostsFile /second",
		"HostKeyAlias key\nIdentityAgent /${SITE}/%k\nGlobalKnownHostsFile /g /h",
		"IgnoreUnknown Fo*\nFoo 1\nCertificateFile /c\nCertificateFile /d\nCertificateFile /c\nRevokedHostKeys /r",
	} {
		// The last block overrides the defaults, because ssh takes the user and the home directory from passwd.
		p.write("config", strings.ReplaceAll(config, "DIR", p.file(""))+"\nHost *\nIdentityFile /z\n"+
			"UserKnownHostsFile /k\nGlobalKnownHostsFile /g\n")
		p.config.Notice = func(m string) { t.Errorf("%s, with configuration\n%s", m, config) }
		w := p.dialer().local
		for _, target := range []Target{{Address: "web"}, {Address: "DB_1"},
			{Address: "192.0.2.7", User: "ops", Port: 99}} {
			args := []string{"-G", "-F", p.file("config"), target.Address}
			if target.User != "" {
				args = append(args, "-l", target.User, "-p", fmt.Sprint(target.Port))
			}
			out, err := exec.Command("ssh", args...).Output()
			if err != nil {
				t.Fatalf("ssh: %v, with configuration\n%s", err, config)
			}

			want := map[string]string{}
			for line := range strings.Lines(string(out)) {
				keyword, value, _ := strings.Cut(strings.TrimSpace(line), " ")
				want[keyword] = strings.TrimSpace(want[keyword] + " " + value)
			}

			s, err := w.settings(t.Context(), target)
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{"hostname": s.host(), "port": s.port(), "identityagent": s.agent()}
			for keyword, otherwise := range map[string]string{"user": w.user, "hostkeyalias": "", "proxyjump": "",
				"proxycommand": "", "identitiesonly": "no", "hashknownhosts": "no", "stricthostkeychecking": "ask"} {
				got[keyword] = strings.TrimSuffix(cmp.Or(s.value(keyword), otherwise), "none")
			}

			for _, keyword := range []string{"identityfile", "certificatefile", "userknownhostsfile",
				"globalknownhostsfile", "revokedhostkeys"} {
				got[keyword] = strings.Join(s.paths(keyword), " ")
			}

			for keyword, value := range got {
				if value != want[keyword] {
					t.Errorf("%s has %s %q; ssh -G prints %q, with configuration\n%s",
						target.Address, keyword, value, want[keyword], config)
				}
			}
		}
	}
}

// resolveTwice resolves an address twice with one dialer, and returns the route and the notices.
func (p *person) resolveTwice(address string) (r *route, told []string) {
	p.t.Helper()
	p.config.Notice = func(m string) { told = append(told, m) }
	d := p.dialer()
	d.local.lookup = func(_ context.Context, host string) ([]string, error) {
		if host != "web.b.test." {
			return nil, os.ErrNotExist
		}
		return []string{"192.0.2.1"}, nil
	}

	for range 2 {
		var err error
		if r, err = d.route(p.t.Context(), Target{Address: address}); err != nil {
			p.t.Fatal(err)
		}
	}
	return r, told
}

func TestBadLineCostsThatLine(t *testing.T) {
	t.Setenv("PATH", "") // ssh must not be needed
	for _, line := range []string{"Prot 1", "Port 70000", "Port", "Port 1 2", "HostName \"a", "IdentitiesOnly maybe",
		"IdentityFile %z", "IdentityAgent ${NOT_SET}", "Include config", "KnownHostsCommand x", "=",
		"Match moon full\nPort 1\nHost *", "Match !exec %z\nPort 1\nHost *", "Host\nPort 1\nHost *"} {
		p := newPerson(t)
		p.write("config", "User u\n"+line+"\nPort 2\n")
		r, told := p.resolveTwice("web")
		if r.user != "u" || r.address != "web:2" || len(told) != 1 || !strings.Contains(told[0], "config:2: ") {
			t.Errorf("%q: %s; notices %q", line, r.id(), told)
		}
	}
}

// These cases cannot be compared with ssh -G, because they need changes to the system or a newer ssh.
func TestSystemFilesAndNewerKeywords(t *testing.T) {
	p := newPerson(t)
	t.Setenv("OTHER", "/socket")
	p.write("config", "CanonicalizeHostname yes\nCanonicalDomains a.test b.test\nTag t\nIdentityAgent $OTHER\n"+
		"Match tagged t localnetwork 127.0.0.0/8\nUser mine\nHost *.b.test\nHashKnownHosts yes\n")
	p.write("etc/ssh_config", "Include d/*\nUser theirs\nUserKnownHostsFile /dev/null\nGlobalKnownHostsFile /g\n")
	p.write("etc/d/port", "Port 7\n")
	r, told := p.resolveTwice("web")
	if r.user != "mine" || r.address != "web.b.test:7" || !r.hash || r.agent != "/socket" || len(told) != 1 ||
		!slices.Equal(r.knownHostsFiles, []string{p.file("known_hosts"), "/g"}) {
		t.Errorf("%+v; notices %q", r, told)
	}
}

func TestCommandsOfSettings(t *testing.T) {
	p := newPerson(t)
	p.write("config", "Port 2\nMatch exec \"echo %h >>%d/.ssh/ran\"\nUser u\n")
	if r, _ := p.resolveTwice("web"); r.user != "u" {
		t.Errorf("the user is %s", r.user)
	}
	if _, told := p.resolveTwice("a;b"); len(told) != 1 || !strings.Contains(told[0], "not safe") {
		t.Errorf("for an address with shell metacharacters: %q", told)
	}
	if err := os.Chmod(p.file("config"), 0o666); err != nil {
		t.Fatal(err)
	}
	if r, told := p.resolveTwice("web"); r.address != "web:2" || len(told) != 1 {
		t.Errorf("with a world-writable file: %s, %q", r.address, told)
	}
	if ran, err := os.ReadFile(p.file("ran")); string(ran) != "web\n" {
		t.Errorf("the command ran for %q, %v", ran, err)
	}

	p = newPerson(t)
	p.write("config", "Match exec \"exec sleep 100\"\n")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	start := time.Now()
	if _, err := p.dialer().route(ctx, Target{Address: "web"}); err == nil || time.Since(start) > time.Minute {
		t.Errorf("an interrupted command, after %s: %v", time.Since(start), err)
	}
}

// BenchmarkFleet resolves 5,000 hosts, each with its own Host block and known_hosts entry.
func BenchmarkFleet(b *testing.B) {
	for name, written := range map[string]func(string) string{"plain": strings.ToLower,
		"hashed": knownhosts.HashHostname} {
		b.Run(name, func(b *testing.B) {
			p := newPerson(b)
			_, key := newKey(b, "")
			var config, known strings.Builder
			for i := range 5000 {
				fmt.Fprintf(&config, "Host w%d\nUser u\n", i)
				fmt.Fprintf(&known, "%s %s", written(fmt.Sprint("w", i)), ssh.MarshalAuthorizedKey(key))
			}

			p.write("config", config.String()+"Match exec true\nIdentitiesOnly yes\n")
			p.write("known_hosts", known.String())
			for b.Loop() {
				d := p.dialer()
				for i := range 5000 {
					r, err := d.route(b.Context(), Target{Address: fmt.Sprint("w", i)})
					if err != nil {
						b.Fatal(err)
					}
					if unknown, err := d.hosts.stillUnknown(r, key); unknown || err != nil {
						b.Fatal(r.knownAs, "is not known:", err)
					}
				}
			}
		})
	}
}

// Skipping one of these lines would dial a private address directly or trust a revoked key.
func TestGuardsAreNotSkipped(t *testing.T) {
	for _, config := range []string{"ProxyCommand true", "Match exec true\nProxyJump gate", "RevokedHostKeys ${NONE}"} {
		p := newPerson(t)
		p.write("config", config)
		if err := os.Chmod(p.file("config"), 0o666); err != nil {
			t.Fatal(err)
		}
		if r, err := p.dialer().route(t.Context(), Target{Address: "web"}); err == nil {
			t.Errorf("with %q, the route leads to %s", config, r.address)
		}
	}
}

func TestRevokedUnderAnotherName(t *testing.T) {
	f := knownFile{lines: make([]knownLine, 1), found: map[string][]knownKey{}}
	f.lines[0].patterns, f.lines[0].marker = []string{"old"}, markRevoked
	if len(withMarker(f.find("new"), markRevoked)) != 1 {
		t.Error("the key is not revoked")
	}
}
