package agent

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

//go:embed launch_probe.sh
var probeScript string

// spaceMargin is the free space that a host needs in addition to the size of the binary, in bytes.
const spaceMargin = 1 << 20

// probed holds the information about a host that is needed to start an agent on it.
type probed struct {
	uid           int
	sudo          bool
	cachedStarted bool   // the binary is cached and was started
	system        string // output of uname -sm; empty if the cached binary was started
	gzip          bool
	dir           string // directory for the upload
	refused       []refusedDir

	binary *Binary // the agent to upload; nil if the cached binary was started
}

// refusedDir is a directory that cannot take the upload.
type refusedDir struct {
	dir, why string // why is "readonly", "noexec" or "full"
	free     int64  // free bytes, if why is "full"
}

// probe removes leftovers of earlier sessions from a host and starts the cached agent. It uses a single session,
// because this is the path that most runs wait for. If no binary is cached, it returns no stream and reports where one
// can be uploaded. If reupload is true, it ignores a cached binary.
func probe(ctx context.Context, c *ssh.Client, o LaunchOptions, reupload bool) (probed, *Stream, error) {
	candidates, err := o.Binaries.list()
	if err != nil {
		return probed{}, nil, &LaunchError{Host: o.Host, Reason: NotStarted, Err: err}
	}

	// The platform is not known yet, so the script looks for every agent, and for enough space for the largest.
	var cached []string
	neededBytes := int64(0)
	for _, each := range candidates {
		neededBytes = max(neededBytes, each.Size+spaceMargin)
		if !reupload {
			cached = append(cached, fmt.Sprintf("%s:%d", each.Digest, each.Size))
		}
	}

	// The script is sent on standard input, because login shells differ in how they quote multiple lines.
	token := newToken()
	conv, err := converse(ctx, c, "/bin/sh -s "+protocol.UploadPrefix, token, o)
	if err != nil {
		return probed{}, nil, err
	}

	conv.prompt = promptFor(token)
	// The first line sets the variables that the script reads.
	conv.send(fmt.Sprintf("t=%s home=%s agents='%s' need=%d self=%s\n%s",
		token, o.home, strings.Join(cached, " "), neededBytes, o.self, probeScript))
	lines, stream, err := conv.listen(ctx)
	if stream != nil {
		return probed{}, stream, nil
	}
	defer func() { _ = conv.Close() }()

	if failed, ok := errors.AsType[*LaunchError](err); ok {
		return probed{}, nil, failed
	}

	// Parse the lines even if listen failed, because they tell whether the script had started a cached agent.
	host, parseErr := parseFacts(lines)
	switch {
	case err != nil && host.cachedStarted: // the cached agent failed to start
		return host, nil, conv.explain(host, noUpload, err)
	case err != nil:
		return host, nil, err
	case parseErr != nil:
		return host, nil, conv.launchError(NoShell, fmt.Errorf("probing the host: %w%s", parseErr, conv.outputSuffix()),
			"")
	}

	if host.binary, err = o.Binaries.For(parsePlatform(host.system)); err != nil {
		if _, missing := errors.AsType[*MissingBinaryError](err); missing {
			return host, nil, conv.launchError(WrongPlatform, fmt.Errorf("the host is %s, but %w", host.system, err),
				"")
		}
		return host, nil, conv.launchError(NotStarted, err, "")
	}
	return host, nil, host.check(conv, neededBytes)
}

// cloudInitRefusal is the exit code of the command that cloud-init forces on root's keys (disable_root_opts).
const cloudInitRefusal = 142

// listen returns the lines that the probe script reported, or the stream to the agent if the script started one. It
// waits for the script to exit, because sshd may allow only a few sessions at a time. On error, it also returns the
// lines so far.
func (v *conversation) listen(ctx context.Context) (lines []string, agent *Stream, err error) {
	scriptFinished := false
	agentStarting := false
	for {
		line, err := v.next(ctx)
		switch {
		case err != nil && (ctx.Err() != nil || agentStarting): // the caller explains these
			return lines, nil, err
		case err != nil && scriptFinished: // the script has exited normally
			return lines, nil, nil
		case errors.Is(err, errLost):
			return lines, nil, v.launchError(NotStarted, err, "Try again")
		case errors.Is(err, errEnded) && v.code == cloudInitRefusal:
			return lines, nil, v.launchError(NoShell, fmt.Errorf("cloud-init has disabled logins as this user%s",
				v.outputSuffix()), "Set ssh.user in the cluster file to the image's user, or pass --user to init")
		case err != nil:
			return lines, nil, v.launchError(NoShell,
				fmt.Errorf("the login shell did not run a command: %w%s", v.describeEnd(err), v.outputSuffix()),
				"Log in as a user whose shell runs commands (on the host: usermod --shell /bin/bash USER), and "+
					"check that the shell's startup files neither print endlessly nor wait for input")
		}

		if stream, err := v.streamIfMagic(line); stream != nil || err != nil {
			return lines, stream, err
		}
		if fact, ok := strings.CutPrefix(line, v.token+" "); ok {
			lines = append(lines, fact)
			scriptFinished = scriptFinished || fact == "end"
			agentStarting = agentStarting || fact == "runs"
		}
	}
}

// check returns an error if an agent cannot run on the probed host. The probe looked for neededBytes of free space.
func (f probed) check(conv *conversation, neededBytes int64) error {
	if f.uid != 0 && !f.sudo {
		return conv.launchError(NoSudo, errors.New("the user is not root, and sudo is not installed"),
			"Install sudo on the host, or log in as root")
	}
	if f.dir != "" {
		return nil
	}

	// No directory can take the upload. List the directories by the reason.
	var reasons []string
	for _, kind := range []struct{ why, words string }{
		{"full", "not enough disk space"}, {"noexec", "cannot execute binaries (mounted noexec?)"},
		{"readonly", "not writable"},
	} {
		var dirs []string
		for _, r := range f.refused {
			if r.why == kind.why && r.why == "full" {
				dirs = append(dirs, fmt.Sprintf("%s (%s)", r.dir, megabytes(r.free)))
			} else if r.why == kind.why {
				dirs = append(dirs, r.dir)
			}
		}
		if len(dirs) > 0 {
			reasons = append(reasons, kind.words+": "+strings.Join(dirs, ", "))
		}
	}

	summary := strings.Join(reasons, "; ")
	if slices.ContainsFunc(f.refused, func(r refusedDir) bool { return r.why == "full" }) {
		return conv.launchError(NoRoom, fmt.Errorf("the agent needs %s in a directory that allows executing it: %s",
			megabytes(neededBytes), summary),
			"Free up disk space in one of these directories")
	}
	return conv.launchError(NoExec, fmt.Errorf("no directory allows executing the agent: %s", summary),
		"Remount one of these directories with the exec option")
}

// plain matches paths that need no quoting in any shell.
var plain = regexp.MustCompile(`^/[-A-Za-z0-9/._+@]*$`)

// parseFacts parses the lines that the probe script reported.
func parseFacts(lines []string) (probed, error) {
	host := probed{uid: -1} // -1 until the host reports it, because 0 is root
	for _, line := range lines {
		keyword, rest, _ := strings.Cut(line, " ")
		fields := strings.Fields(rest)
		switch {
		case keyword == "uid" && len(fields) == 1:
			uid, err := strconv.Atoi(fields[0])
			if err != nil {
				return host, fmt.Errorf("invalid user ID %q", rest)
			}
			host.uid = uid
		case keyword == "system":
			host.system = strings.TrimSpace(rest)
		case keyword == "sudo":
			host.sudo = true
		case keyword == "gzip":
			host.gzip = true
		case keyword == "runs":
			host.cachedStarted = true
		case keyword == "dir" && len(fields) == 2 && plain.MatchString(fields[1]) && fields[0] == "ok": // "dir ok PATH"
			host.dir = fields[1]
		case keyword == "dir" && len(fields) >= 2: // "dir REASON PATH [FREE_KIB]"
			r := refusedDir{dir: fields[1], why: fields[0]}
			if len(fields) == 3 {
				kib, err := strconv.ParseInt(fields[2], 10, 64)
				if err != nil {
					return host, fmt.Errorf("%s reports invalid free space %q", r.dir, fields[2])
				}
				r.free = kib * 1024
			}
			host.refused = append(host.refused, r)
		}
	}

	if host.uid < 0 || (host.system == "" && !host.cachedStarted) {
		return host, errors.New("the host did not report the user ID and platform")
	}
	return host, nil
}

// parsePlatform converts the output of uname -sm to a Go platform such as "linux/amd64".
func parsePlatform(uname string) string {
	system, machine, _ := strings.Cut(uname, " ")
	goarch, ok := map[string]string{
		"x86_64": "amd64", "amd64": "amd64", "aarch64": "arm64", "arm64": "arm64", "ppc64le": "ppc64le",
		"s390x": "s390x", "riscv64": "riscv64", "loongarch64": "loong64",
	}[machine]
	if !ok {
		goarch = machine
	}
	return strings.ToLower(system) + "/" + goarch
}
