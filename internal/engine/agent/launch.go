package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/random"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// LaunchOptions configures how an agent is started.
type LaunchOptions struct {
	Host     string    // host name for messages
	Binaries *Binaries // the agents, of which the one for the host's platform runs
	// SudoPassword is called at most once per start, if sudo asks for the login user's password. A nil function or an
	// empty result means that there is no password. The bytes are zeroed after use.
	SudoPassword func(ctx context.Context, host string) ([]byte, error)
	// Progress, if not nil, receives messages about slow operations.
	Progress func(message string)
	// Patience is how long the host may produce no output. The default is 30 seconds. Time spent waiting for a password
	// does not count.
	Patience time.Duration

	home string // directory of the cached binary; Home if empty
	self string // file from which the shell reads its user ID; /proc/self/status if empty
}

// Launch starts an agent as root on a host, and returns the stream to it. The agent exits when the stream is closed.
//
// The error is a *LaunchError, unless ctx is done.
func Launch(ctx context.Context, c *ssh.Client, o LaunchOptions) (*Stream, error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	o.Patience = cmp.Or(o.Patience, 30*time.Second)
	o.home = cmp.Or(o.home, protocol.Home)
	o.self = cmp.Or(o.self, "/proc/self/status")

	const tryCached, reupload = false, true
	host, stream, err := probe(ctx, c, o, tryCached)
	// The cached binary may have been removed since by an agent of another version, or be corrupt despite having the
	// right size.
	launchErr, isLaunchErr := errors.AsType[*LaunchError](err)
	exitedEarly := isLaunchErr && launchErr.Reason == NotStarted && errors.Is(err, errEnded)
	if host.cachedStarted && exitedEarly {
		o.Progress("the cached agent does not start; uploading it again")
		host, stream, err = probe(ctx, c, o, reupload)
	}
	if err != nil || stream != nil {
		return stream, err
	}
	return start(ctx, c, o, host) // no cached agent runs, so upload one
}

// start uploads the binary and runs it in a single session, so that the upload exists only while the agent runs.
func start(ctx context.Context, c *ssh.Client, o LaunchOptions, host probed) (*Stream, error) {
	token := newToken()
	content, size, err := host.binary.content(host.gzip)
	if err != nil {
		return nil, &LaunchError{Host: o.Host, Reason: NotStarted, Err: err}
	}
	conv, err := converse(ctx, c, startCommand(host.binary, host, token, size), token, o)
	if err != nil {
		return nil, err
	}
	if host.uid != 0 { // the agent starts through sudo
		conv.prompt = promptFor(token)
	}

	var uploadState progress
	for {
		line, err := conv.next(ctx)
		if err != nil {
			_ = conv.Close()
			return nil, conv.explain(host, uploadState, err)
		}
		if stream, err := conv.streamIfMagic(line); stream != nil || err != nil {
			return stream, err
		}

		switch {
		// The script from startCommand reports its progress in these lines.
		case line == token+" ready":
			o.Progress(fmt.Sprintf("uploading the agent to %s (%s)", host.dir, megabytes(size)))
			uploadState = uploading
			conv.upload(content, size)
		case line == token+" part":
			conv.acknowledgePart()
		case line == token+" cut":
			uploadState = cut
		case line == token+" uploaded":
			uploadState = uploaded
		}
	}
}

// streamIfMagic returns the stream to the agent if line is the magic line, and nil otherwise.
func (v *conversation) streamIfMagic(line string) (*Stream, error) {
	switch line {
	case magicLine(v.token):
		return v.stream(), nil
	case magicLine(v.token) + "\r":
		_ = v.Close()
		return nil, v.launchError(Terminal,
			errors.New("the session runs through a terminal, which corrupts the agent's output"),
			"Remove whatever allocates the terminal on the host, such as a ForceCommand or an unusual login shell")
	}
	return nil, nil
}

// progress is the state of an upload.
type progress int

const (
	noUpload progress = iota // not started, or not needed
	uploading
	cut // incomplete or corrupt
	uploaded
)

func newToken() string { return random.Hex(12) }

func magicLine(token string) string { return protocol.Magic + " " + token }

// promptFor returns the password prompt for sudo. The command that starts sudo does not contain it literally, so a
// login shell that echoes commands is not mistaken for sudo.
func promptFor(token string) string { return "kubewright-" + token + "-password" }

// startCommand returns the command that receives and runs the binary. It works in any login shell, because all treat
// single-quoted text alike as long as it has no single quotes, backslashes, exclamation marks or newlines.
//
// size is the number of bytes to receive, after any compression. In the script, $t is the token and $d the upload's
// directory. The script reports its progress in the lines "$t ready", "$t part" and "$t uploaded", and an incomplete or
// corrupt file in the line "$t cut".
func startCommand(b *Binary, host probed, token string, size int64) string {
	run := "$d/kubewright agent $t"
	if host.uid != 0 {
		run = "sudo -S -p kubewright-$t-password: -- " + run
	}

	// sudo's messages are parsed, so they must be in English.
	head := "t=" + token + "; LC_ALL=C; export LC_ALL; "
	const cut = "{ echo; echo $t cut; exit 1; }"

	// SSH protects the transfer, so this checksum only detects faulty disks and is skipped if sha256sum is missing.
	// With gzip, its own checksum is enough.
	unpack := ""
	verifyDigest := fmt.Sprintf(`h=$(sha256sum <$d/kubewright 2>/dev/null); case "$h" in ""|%s*) ;; *) %s ;; esac`,
		b.Digest,
		cut)
	if host.gzip {
		unpack = "| gzip -dc "
		verifyDigest = ":" // the shell's no-op
	}

	// Each part is sent only after the previous one was read. OpenSSH 9.2 repeatedly copies all the data that it cannot
	// pass on immediately, which dominates the upload time on a small host. This also makes it harmless if head reads
	// ahead, because no further data is available. The "part" lines use descriptor 3 to bypass the file.
	receive := fmt.Sprintf(
		"{ { n=%d; while [ $n -gt 0 ]; do head -c %d; echo >&3; echo $t part >&3; n=$((n-1)); done; head -c %d; } "+
			"%s>$d/kubewright; } 3>&1 || %s",
		size/uploadPart, uploadPart, size%uploadPart, unpack, cut)
	return "/bin/sh -c '" + head + strings.Join([]string{
		"umask 077",
		"d=" + host.dir + "/" + protocol.UploadPrefix + "$$-$t",
		"mkdir $d || exit 1",
		`trap "rm -rf $d" 0; trap "exit 1" 1 2 13 15`,
		"echo; echo $t ready",
		receive,
		fmt.Sprintf("[ $(wc -c <$d/kubewright) -eq %d ] || %s", b.Size, cut),
		verifyDigest,
		"chmod 700 $d/kubewright",
		"echo; echo $t uploaded",
		// Do not use exec: this shell must remove the directory when the agent exits, for whatever reason.
		run,
	}, "; ") + "'"
}

// Reason classifies why an agent cannot be started.
type Reason string

// The reasons. Their values appear in error messages.
const (
	NoShell       Reason = "no shell"          // the user's login shell does not run commands
	WrongPlatform Reason = "wrong platform"    // there is no agent for the host's OS and architecture
	NoSudo        Reason = "no sudo"           // sudo is missing or broken
	NotSudoer     Reason = "not a sudoer"      // the user may not become root with sudo
	NoPassword    Reason = "password required" // sudo needs a password, and none was given
	WrongPassword Reason = "wrong password"    // sudo rejected the password
	Terminal      Reason = "terminal problem"  // sudo requires a terminal, or the session has one
	NoRoom        Reason = "disk full"         // there is no space for the binary
	NoExec        Reason = "noexec"            // no directory allows executing binaries
	UploadCut     Reason = "incomplete upload" // the binary did not arrive intact
	NotStarted    Reason = "not started"       // the agent exited or produced no output
)

// LaunchError reports why an agent cannot be started, and how to fix it.
type LaunchError struct {
	Host   string
	Reason Reason
	Err    error
	Remedy string
}

func (e *LaunchError) Error() string {
	s := fmt.Sprintf("%s: cannot start the agent: %s: %v", e.Host, e.Reason, e.Err)
	if e.Remedy != "" {
		s = strings.TrimSuffix(s, ".") + ". " + e.Remedy
	}
	return s
}

func (e *LaunchError) Unwrap() error { return e.Err }

// explain returns the error for a start that ended with err instead of a running agent. It finds the cause from the
// state of the upload and from the host's standard error.
func (v *conversation) explain(host probed, uploadState progress, err error) error {
	if failed, ok := errors.AsType[*LaunchError](err); ok {
		return failed
	}

	switch {
	case errors.Is(err, errLost) && uploadState == uploading:
		return v.launchError(UploadCut, fmt.Errorf("%w after %s of %s were sent", err, megabytes(v.sent.Load()),
			megabytes(v.uploadSize)), "Try again")
	case errors.Is(err, errLost):
		return v.launchError(NotStarted, err, "Try again")
	case !errors.Is(err, errEnded) && !errors.Is(err, errNoOutput) && !errors.Is(err, errTooMuchOutput):
		return err // the context's error
	}

	stderr := v.Stderr()
	if host.uid != 0 { // the agent was to start through sudo
		if reason, what, fix := sudoRefusal(stderr); reason != "" {
			return v.launchError(reason, errors.New(what), fix)
		}
	}

	output := v.outputSuffix()
	diskFull := slices.ContainsFunc([]string{"No space left on device", "Disk quota exceeded", "File too large"},
		func(s string) bool {
			return strings.Contains(stderr, s)
		})
	switch {
	case diskFull && (uploadState == uploading || uploadState == cut):
		return v.launchError(NoRoom, fmt.Errorf("%s ran out of space for the agent, which needs %s%s", host.dir,
			megabytes(host.binary.Size), output), "Free up disk space on the host")
	case uploadState == cut: // the host found the uploaded file incomplete or corrupt
		return v.launchError(UploadCut, fmt.Errorf("the file in %s differs from the one that was sent%s", host.dir,
			output),
			"Try again; if it happens again, check the host's disk")
	case v.prompted && errors.Is(err, errNoOutput):
		return v.launchError(NotStarted, fmt.Errorf("sudo received the password, but there was no output for %s%s",
			v.o.Patience, output),
			"Check whether sudo asks for something else, such as a second factor")
	}
	return v.launchError(NotStarted, fmt.Errorf("%w%s", v.describeEnd(err), output), "")
}

// sudoRefusal recognizes sudo's English error messages in stderr, and returns the reason, a description and a fix. All
// are empty if stderr has no such message.
func sudoRefusal(stderr string) (reason Reason, what, fix string) {
	const becomeSudoer = "Log in as root, or as a user who may run any command with sudo"
	for _, refusal := range []struct {
		phrase, what string // phrase is a part of sudo's message
		reason       Reason
		fix          string
	}{
		{phrase: "must have a tty", what: "sudo requires a terminal", reason: Terminal,
			fix: "Remove requiretty from the host's sudoers file, or add: Defaults:USER !requiretty"},
		{phrase: "not in the sudoers file", reason: NotSudoer, fix: becomeSudoer},
		{phrase: "is not allowed to", reason: NotSudoer, fix: becomeSudoer},
		{phrase: "may not run sudo", reason: NotSudoer, fix: becomeSudoer},
		{phrase: "I'm afraid I can't do that", reason: NotSudoer, fix: becomeSudoer},
		{phrase: "setuid", reason: NoSudo,
			fix: "Repair sudo on the host (it must be owned by root and have mode 4755), or log in as root"},
		{phrase: "nosuid", reason: NoSudo,
			fix: "Repair sudo on the host (its file system must be mounted without nosuid), or log in as root"},
		{phrase: "no new privileges", reason: NoSudo,
			fix: "Log in as root, or through a session that does not have the no_new_privs flag set"},
		{phrase: "incorrect password attempt", what: "sudo rejected the password", reason: WrongPassword,
			fix: "Provide the user's password on that host"},
	} {
		// Without a fixed description, quote sudo's own line.
		for line := range strings.Lines(stderr) {
			line = strings.TrimSpace(line)
			if strings.Contains(line, refusal.phrase) {
				refusal.what = cmp.Or(refusal.what, strings.TrimPrefix(line, "sudo: "))
				return refusal.reason, strings.TrimSuffix(refusal.what, "."), refusal.fix
			}
		}
	}
	return "", "", ""
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }
