package agent

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	xssh "golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// host is an SSH server on loopback that runs commands in a temporary directory, with only a few binaries. Its fake id
// program reports a user other than root. LaunchOptions.self must be noSelf, or the script would read the test's real
// user from /proc.
type host struct {
	t     *testing.T
	dir   string
	shell string // the login shell
	c     *ssh.Client
	// patience is the timeout for output. The default is generous, for busy machines; tests that wait for it shorten
	// it.
	patience time.Duration

	mu     sync.Mutex
	tokens []string // the tokens of all launches
}

// noSelf is a path that does not exist.
const noSelf = "/proc/none"

func newHost(t *testing.T, more ...string) *host {
	t.Helper()
	h := &host{t: t, dir: t.TempDir(), shell: "/bin/sh", patience: time.Minute}
	h.script("id", "echo 1000")
	for _, tool := range append([]string{"sh", "uname", "mkdir", "rm", "grep", "stat", "chmod", "head", "wc", "cat",
		"sleep"}, more...) {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, filepath.Join(h.dir, tool)); err != nil {
			t.Fatal(err)
		}
	}

	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := xssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}

	block, err := xssh.MarshalPrivateKey(key, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(h.dir, "key"), pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}

	config := &xssh.ServerConfig{NoClientAuth: true}
	config.AddHostKey(signer)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	var served sync.WaitGroup
	served.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}

			served.Go(func() {
				defer func() { _ = conn.Close() }()
				_, channels, requests, err := xssh.NewServerConn(conn, config)
				if err != nil {
					return // the connection that only fetches the host key
				}
				served.Go(func() { xssh.DiscardRequests(requests) })
				for ch := range channels {
					served.Go(func() { h.session(ch) })
				}
			})
		}
	})

	dialer, err := ssh.NewDialer(ssh.Config{
		Home: h.dir, KnownHosts: []string{filepath.Join(h.dir, "known_hosts")}, Agent: ssh.NoAgent,
		FirstContact: func(context.Context, ssh.FirstContact) (bool, error) { return true, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	h.c, err = dialer.Dial(t.Context(), ssh.Target{Name: "h", Address: "127.0.0.1",
		Port: listener.Addr().(*net.TCPAddr).Port, Key: filepath.Join(h.dir, "key")})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		h.c.Close()
		dialer.Close()
		_ = listener.Close()
		served.Wait()
		for _, token := range h.tokens {
			for _, dir := range []string{"/var/tmp", "/tmp", h.dir, "/dev/shm"} {
				left, err := filepath.Glob(dir + "/" + protocol.UploadPrefix + "*-" + token)
				if err != nil || len(left) > 0 {
					t.Errorf("left behind: %v, %v", left, err)
				}
			}
		}
	})
	return h
}

// session runs one command.
func (h *host) session(n xssh.NewChannel) {
	ch, requests, err := n.Accept()
	if err != nil {
		return
	}
	defer func() { _ = ch.Close() }()

	r := <-requests
	go xssh.DiscardRequests(requests)
	command := string(r.Payload[4:])
	if _, after, ok := strings.Cut(command, "'t="); ok {
		token, _, _ := strings.Cut(after, ";")
		h.mu.Lock()
		h.tokens = append(h.tokens, token)
		h.mu.Unlock()
	}

	cmd := exec.Command(h.shell, "-c", command)
	cmd.Dir = h.dir
	cmd.Env = []string{"PATH=" + h.dir, "HOME=" + h.dir}
	cmd.Stdout, cmd.Stderr = ch, ch.Stderr()
	stdin, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}

	_ = r.Reply(err == nil, nil)
	if err != nil {
		h.t.Error(err)
		return
	}
	go func() { // exits with the channel
		_, _ = io.Copy(stdin, ch)
		_ = stdin.Close()
	}()

	code := uint32(0)
	if exit, ok := errors.AsType[*exec.ExitError](cmd.Wait()); ok {
		code = uint32(exit.ExitCode())
	}
	_, _ = ch.SendRequest("exit-status", false, binary.BigEndian.AppendUint32(nil, code))
}

// script writes an executable shell script into the host's directory.
func (h *host) script(name, content string) string {
	h.t.Helper()
	file := filepath.Join(h.dir, name)
	// A process forked by another test would inherit the file open for writing, which makes it impossible to execute
	// (go.dev/issue/22315).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"+content+"\n"), 0o755); err != nil {
		h.t.Fatal(err)
	}
	return file
}

// Fake sudo scripts. Their arguments are: -S -p PROMPT -- PROGRAM….
const (
	sudoFree   = `shift 4; exec "$@"`
	sudoWants  = `for try in 1 2; do printf %s "$3" >&2; read -r password; [ "$password" = secret-1 ] && { shift 4; exec "$@"; }; echo Sorry, try again. >&2; done; exit 1`
	sudoAnswer = `echo "sudo: sorry, you must have a tty to run sudo" >&2; exit 1`
)

// agentEchoes is a fake agent that echoes its input.
const agentEchoes = `echo hello >&2; echo; echo "` + protocol.Magic + ` $2"; exec cat`

// program returns a script as the Binary to upload.
func (h *host) program(content string) *Binary {
	h.t.Helper()
	f, err := os.Open(h.script("program", content))
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { _ = f.Close() })
	hash := sha256.New()
	size, err := io.Copy(hash, f)
	if err != nil {
		h.t.Fatal(err)
	}
	return &Binary{Digest: hex.EncodeToString(hash.Sum(nil)), Size: size, Platform: runtime.GOOS + "/" + runtime.GOARCH,
		file: f}
}

func (h *host) launch(b *Binary, password []byte) (*Stream, error) {
	h.t.Helper()
	return Launch(h.t.Context(), h.c, LaunchOptions{
		Host: "h", Binaries: BinariesOf(b), Patience: h.patience, self: noSelf,
		SudoPassword: func(context.Context, string) ([]byte, error) { return password, nil },
	})
}

// secret returns the password that sudoWants accepts.
func (h *host) secret(context.Context, string) ([]byte, error) { return []byte("secret-1"), nil }

// checkEcho checks that a stream is connected to agentEchoes, and that closing it ends the agent.
func (h *host) checkEcho(s *Stream, err error) {
	h.t.Helper()
	if err != nil {
		h.t.Error(err)
		return
	}

	sent := make([]byte, 1<<20)
	_, _ = rand.Read(sent)
	go func() { _, _ = s.Write(sent) }()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(s, got); err != nil || !bytes.Equal(got, sent) {
		h.t.Errorf("the echoed data differs: %v", err)
	}
	if !strings.HasSuffix(s.Stderr(), "hello") {
		h.t.Errorf("Stderr = %q", s.Stderr())
	}

	if err := s.Close(); err != nil {
		h.t.Error(err)
	}
	if _, err := s.Read(got); err == nil {
		h.t.Error("Read succeeded after Close")
	}
	select {
	case <-s.Ended():
	case <-time.After(20 * time.Second):
		h.t.Error("the agent did not exit")
	}
}

func TestLaunchThroughOddities(t *testing.T) {
	for name, each := range map[string]struct {
		shell, sudo string
		tools       []string
	}{
		"plain":      {sudo: sudoFree},
		"compressed": {sudo: sudoFree, tools: []string{"gzip", "sha256sum"}},
		"password":   {sudo: sudoWants, tools: []string{"gzip"}},
		"banner": {sudo: sudoWants,
			shell: `for i in 1 2 3 4 5 6 7 8 9; do cat /etc/passwd; done; printf "no end of line"; exec sh "$@"`},
		"commands shown":   {sudo: sudoWants, shell: `echo "$@"; echo "$@" >&2; exec sh -x "$@"`},
		"commands inside":  {sudo: sudoFree, shell: `echo "$@" >&2; exec sh -x "$@"`},
		"lecture":          {sudo: `echo "We trust you have received the usual lecture" >&2; ` + sudoWants},
		"prompt decorated": {sudo: `printf "[sudo: %s] Password: " "$3" >&2; read -r p; shift 4; exec "$@"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t, each.tools...)
			h.script("sudo", each.sudo)
			if each.shell != "" {
				h.shell = h.script("shell", each.shell)
			}
			password := []byte("secret-1\n")
			h.checkEcho(h.launch(h.program(agentEchoes), password))
			if strings.Contains(each.sudo, "read") != (string(password) == strings.Repeat("\x00", len(password))) {
				t.Errorf("after the launch the password is %q", password)
			}
		})
	}
}

// A large binary is uploaded in parts.
func TestLaunchInParts(t *testing.T) {
	for _, tools := range [][]string{{"sha256sum"}, {"gzip", "sha256sum"}} {
		t.Run(strings.Join(tools, " "), func(t *testing.T) {
			t.Parallel()
			h := newHost(t, tools...)
			h.script("sudo", sudoFree)
			noise := make([]byte, 2*uploadPart) // its hexadecimal form compresses by half
			_, _ = rand.Read(noise)
			h.checkEcho(h.launch(h.program(agentEchoes+"\nexit\n# "+hex.EncodeToString(noise)), nil))
			whole := strings.Repeat("#", uploadPart-len("#!/bin/sh\n\n")-len(agentEchoes+"\nexit\n"))
			// Exactly one part when uncompressed.
			h.checkEcho(h.launch(h.program(agentEchoes+"\nexit\n"+whole), nil))
		})
	}
}

// Concurrent launches must not remove each other's upload directories as leftovers.
func TestLaunchAtOnce(t *testing.T) {
	t.Parallel()
	h := newHost(t, "gzip")
	h.script("sudo", sudoWants)
	b := h.program(agentEchoes)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { h.checkEcho(h.launch(b, []byte("secret-1"))) })
	}
	all.Wait()
}

func TestLaunchFails(t *testing.T) {
	for name, each := range map[string]struct {
		shell, sudo, program, password string
		change                         func(*Binary)
		reason                         Reason
		says                           string
	}{
		"wrong password": {sudo: sudoWants, password: "secret-2", reason: WrongPassword},
		"no password":    {sudo: sudoWants, reason: NoPassword, says: "NOPASSWD"},
		"an empty line":  {sudo: sudoWants, password: "\n", reason: NoPassword},
		"terminal":       {sudo: sudoAnswer, reason: Terminal, says: "requiretty"},
		"no sudo":        {reason: NoSudo, says: "not installed"},
		"platform": {sudo: sudoFree, change: func(b *Binary) { b.Platform = "linux/other" },
			reason: WrongPlatform, says: "linux/other"},
		"other content": {sudo: sudoFree, change: func(b *Binary) { b.Digest = strings.Repeat("0", 64) },
			reason: UploadCut, says: "differs from the one that was sent"},
		"disk full": {sudo: sudoFree, change: func(b *Binary) { b.Size = 1 << 60 }, reason: NoRoom,
			says: "/var/tmp ("},
		"crash": {sudo: sudoFree, program: `printf 'panic: \033[31mboom\n' >&2; exit 3`,
			reason: NotStarted, says: "exit code 3; stderr: panic: [31mboom"},
		"silence": {sudo: sudoFree, program: "exec cat >/dev/null", reason: NotStarted,
			says: "there was no output for 2s"},
		"endless output": {sudo: sudoFree, program: "while echo yes; do :; done", reason: NotStarted,
			says: "stdout: yes"},
		"nologin": {shell: "echo This account is currently not available.; exit 1", reason: NoShell,
			says: "account is currently not available. Log in"},
		"a cloud image": {shell: "echo Please login as the user ubuntu; exit 142", reason: NoShell,
			says: "the user ubuntu. Set ssh.user"},
		"a shell that waits": {shell: "exec sleep 5", reason: NoShell, says: "there was no output for 2s"},
		"a terminal": {sudo: sudoFree, program: `printf "\n` + protocol.Magic + ` $2\r\n"; exec cat`,
			reason: Terminal},
		"another token": {sudo: sudoFree, program: `echo "` + protocol.Magic + ` 0123"`, reason: NotStarted,
			says: "exit code 0"},
		"sudo asks for a code": {sudo: `printf "Verification code: " >&2; read -r code`, reason: NotStarted,
			says: "stderr: Verification code:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t, "sha256sum")
			h.patience = 2 * time.Second
			if each.sudo != "" {
				h.script("sudo", each.sudo)
			}
			if each.shell != "" {
				h.shell = h.script("shell", each.shell)
			}

			b := h.program(each.program)
			if each.change != nil {
				each.change(b)
			}
			s, err := h.launch(b, []byte(each.password))
			failed, ok := errors.AsType[*LaunchError](err)
			if s != nil || !ok || failed.Reason != each.reason || !strings.Contains(err.Error(), each.says) {
				t.Errorf("%v; want %s and %q", err, each.reason, each.says)
			}
			if err != nil && (strings.Contains(err.Error(), "secret") || strings.ContainsAny(err.Error(), "\x1b\r")) {
				t.Errorf("the error contains a password or control characters: %q", err)
			}
		})
	}
}

// Closing the stream unblocks a write, even if the agent does not read.
func TestCloseUnblocksWriteToAgent(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.script("sudo", sudoFree)
	s, err := h.launch(h.program(`echo; echo "`+protocol.Magic+` $2"; exec sleep 3`), nil)
	if err != nil {
		t.Fatal(err)
	}

	full := make(chan error, 1)
	go func() {
		for {
			if _, err := s.Write(make([]byte, 1<<20)); err != nil {
				full <- err
				return
			}
		}
	}()

	select {
	case err := <-full:
		t.Fatalf("Write failed before Close: %v", err)
	// the SSH window should be full by now; if not, the test merely checks less
	case <-time.After(300 * time.Millisecond):
	}

	if err := s.Close(); err != nil {
		t.Error(err)
	}
	select {
	case err := <-full:
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Error(err)
		}
	case <-time.After(2 * time.Second):
		t.Error("Write still blocks after Close")
	}
}

// Stderr shows why an agent crashed.
func TestLaunchedCrash(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.script("sudo", sudoFree)
	s, err := h.launch(h.program(`echo; echo "`+protocol.Magic+
		` $2"; printf last; i=0; while [ $i -lt 2000 ]; do echo "panic $i" >&2; i=$((i+1)); done; exit 3`), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()

	if rest, err := io.ReadAll(s); err != nil || string(rest) != "last" {
		t.Errorf("output = %q, %v", rest, err)
	}
	if said := s.Stderr(); !strings.HasSuffix(said, "\npanic 1999") || len(said) > 1000 {
		t.Errorf("Stderr = %q", said)
	}
	<-s.Ended()
	if code, err := s.Code(); code != 3 || err != nil {
		t.Errorf("Code = %d, %v", code, err)
	}
}

func TestLaunchEndsWithItsContext(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.script("sudo", sudoFree)
	ctx, cancel := context.WithCancel(t.Context())
	b := h.program("echo > started; exec cat >/dev/null")
	var wg sync.WaitGroup
	wg.Go(func() {
		for _, err := os.Stat(filepath.Join(h.dir, "started")); err != nil && t.Context().Err() == nil; _,
			err = os.Stat(filepath.Join(h.dir, "started")) {
			time.Sleep(10 * time.Millisecond)
		}
		cancel()
	})

	start := time.Now()
	if _, err := Launch(ctx, h.c, LaunchOptions{Host: "h", Binaries: BinariesOf(b), self: noSelf}); !errors.Is(err,
		context.Canceled) || time.Since(start) > 4*time.Second {
		t.Errorf("after %s: %v", time.Since(start), err)
	}
	wg.Wait()
}

// Every kind of login shell must interpret the start command in the same way.
func TestStartCommand(t *testing.T) {
	b := &Binary{Digest: strings.Repeat("a", 64), Size: 5}
	for _, p := range []probed{{uid: 0, dir: "/tmp"}, {uid: 5, dir: "/tmp", gzip: true}} {
		token := newToken()
		command := startCommand(b, p, token, 4)
		inner, ok := strings.CutPrefix(command, "/bin/sh -c '")
		inner, end := strings.CutSuffix(inner, "'")
		if !ok || !end || strings.ContainsAny(inner, "'\\!\n") {
			t.Errorf("the command is not safely quoted for all shells: %s", command)
		}

		if strings.Contains(command, promptFor(token)) || strings.Contains(command, magicLine(token)) ||
			strings.Contains(command, token+" ") {
			t.Errorf("a shell that echoes this command would be mistaken for sudo or the agent: %s", command)
		}
		if sudo := strings.Contains(command, "sudo"); sudo != (p.uid != 0) {
			t.Errorf("wrong use of sudo for user ID %d: %s", p.uid, command)
		}
		if out, err := exec.Command("/bin/sh", "-n", "-c", inner).CombinedOutput(); err != nil {
			t.Errorf("sh -n -c %q failed: %v: %s; want valid syntax", inner, err, out)
		}
	}
}

func TestSudoRefusals(t *testing.T) {
	for said, want := range map[string]Reason{
		"sudo: sorry, you must have a tty to run sudo":                                                 Terminal,
		"Sorry, user x is not allowed to execute '/x' as root on h.":                                   NotSudoer,
		"x is not in the sudoers file.\nThis incident has been reported to the administrator.":         NotSudoer,
		"Sorry, user x may not run sudo on h.":                                                         NotSudoer,
		"x is not allowed to run sudo on h.":                                                           NotSudoer,
		"sudo: /usr/bin/sudo must be owned by uid 0 and have the setuid bit set":                       NoSudo,
		"sudo: effective uid is not 0, is /usr/bin/sudo on a file system with the 'nosuid' option set": NoSudo,
		"sudo: The \"no new privileges\" flag is set, which prevents sudo from running as root.":       NoSudo,
		"Sorry, try again.\nsudo: 3 incorrect password attempts":                                       WrongPassword,
		"sudo: unable to resolve host h: Name or service not known":                                    "",
		"We trust you have received the usual lecture from the local System\nAdministrator.":           "",
		"sudo: /var/lib/kubewright/agent/0000: command not found":                                      "",
	} {
		if got, what, _ := sudoRefusal(said); got != want || (got != "" && what == "") {
			t.Errorf("%q is %q (%q), want %q", said, got, what, want)
		}
	}
}
