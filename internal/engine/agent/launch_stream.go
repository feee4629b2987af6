package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/internal/client/ssh"
)

// Limits on the output that is accepted from a host.
const (
	maxNoise  = 64 << 10 // bytes of standard output allowed before the agent starts
	keptNoise = 4 << 10  // trailing bytes of that output kept for error messages
	keptErrs  = 8 << 10  // trailing bytes of standard error that are kept
)

// The reasons why a command yields no further output.
var (
	errEnded         = errors.New("the command ended")
	errLost          = errors.New("the connection was lost")
	errNoOutput      = errors.New("there was no output")
	errTooMuchOutput = errors.New("the host printed too much output")
)

// process is a command running on a host, whose standard output and standard error are both read. Its goroutines exit
// with the command or, at the latest, with the connection, because sshd keeps a session open until its command exits.
type process struct {
	p          *ssh.Process
	out        chan []byte   // standard output; closed after both it and standard error have ended
	stderrGrew chan struct{} // signals new output on standard error
	closed     chan struct{} // closed by Close
	close      sync.Once
	ended      chan struct{} // closed when the command has exited

	mu     sync.Mutex
	stderr []byte // the tail of standard error

	code int   // exit code; valid once ended is closed
	err  error // valid once ended is closed
}

// startProcess starts a command on a host, with goroutines that read its output and wait for its exit.
func startProcess(c *ssh.Client, command string) (*process, error) {
	p, err := c.Start(command)
	if err != nil {
		return nil, err
	}
	proc := &process{p: p, out: make(chan []byte), stderrGrew: make(chan struct{}, 1), closed: make(chan struct{}),
		ended: make(chan struct{})}

	stderrEnded := make(chan struct{})
	go func() {
		defer close(stderrEnded)
		proc.readStderr()
	}()
	go func() {
		defer close(proc.out)
		proc.readStdout()
		<-stderrEnded // readers need the complete standard error when they see the end
	}()
	go func() {
		proc.code, proc.err = p.Wait()
		close(proc.ended)
	}()
	return proc, nil
}

// readStderr keeps the tail of standard error, and signals each read on stderrGrew. It returns when that stream ends.
func (r *process) readStderr() {
	b := make([]byte, 4<<10)
	for {
		n, err := r.p.Stderr.Read(b)
		r.mu.Lock()
		r.stderr = append(r.stderr, b[:n]...)
		r.stderr = r.stderr[max(0, len(r.stderr)-keptErrs):]
		r.mu.Unlock()

		select {
		case r.stderrGrew <- struct{}{}:
		default:
		}
		if err != nil {
			return
		}
	}
}

// readStdout sends standard output to out, or discards it after Close. It returns when that stream ends.
func (r *process) readStdout() {
	b := make([]byte, 32<<10)
	for {
		n, err := r.p.Read(b)
		if n > 0 {
			select {
			case r.out <- bytes.Clone(b[:n]):
			case <-r.closed:
			}
		}
		if err != nil {
			return
		}
	}
}

// Close closes the command's standard input and stops reading its output.
func (r *process) Close() error {
	r.close.Do(func() {
		close(r.closed)
		_ = r.p.Close()
	})
	return nil
}

// Stderr returns the last lines of the command's standard error, sanitized for use in error messages.
func (r *process) Stderr() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return printable(r.stderr)
}

// Stream is the byte stream to and from an agent. One goroutine may read while another writes. Close unblocks both.
type Stream struct {
	process *process
	rest    []byte // received, but not yet returned by Read
	writes  chan []byte
	written chan error // the result of each write
}

func newStream(p *process, rest []byte) *Stream {
	s := &Stream{process: p, rest: rest, writes: make(chan []byte), written: make(chan error, 1)}
	go s.write()
	return s
}

// write performs the writes that Write hands over. A write blocks if the agent stops reading, and closing the session
// does not unblock it while the agent runs, so only this goroutine may wait for it. It exits with the stream and the
// agent or, at the latest, with the connection.
func (s *Stream) write() {
	for {
		select {
		case b := <-s.writes:
			_, err := s.process.p.Write(b)
			s.written <- err
		case <-s.process.closed:
			return
		case <-s.process.ended:
			return
		}
	}
}

// Read reads from the agent. Once it returns io.EOF, Stderr is complete.
func (s *Stream) Read(b []byte) (int, error) {
	if len(s.rest) == 0 {
		select {
		case rest, ok := <-s.process.out:
			if !ok {
				return 0, io.EOF
			}
			s.rest = rest
		case <-s.process.closed:
			return 0, io.ErrClosedPipe
		}
	}

	n := copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// Write writes to the agent.
func (s *Stream) Write(b []byte) (int, error) {
	select {
	case s.writes <- bytes.Clone(b): // the write may outlive this call
	case <-s.process.closed:
		return 0, io.ErrClosedPipe
	case <-s.process.ended:
		return 0, io.EOF
	}

	select {
	case err := <-s.written:
		if err != nil {
			return 0, err
		}
		return len(b), nil
	case <-s.process.closed:
		return 0, io.ErrClosedPipe
	}
}

// Close closes the stream, which makes the agent finish its current work and exit. Close does not wait for that.
func (s *Stream) Close() error { return s.process.Close() }

// Stderr returns the last lines of the agent's standard error, sanitized for use in error messages. It shows why an
// agent crashed.
func (s *Stream) Stderr() string { return s.process.Stderr() }

// Ended returns a channel that is closed when the agent and the shell that started it have exited, or the connection
// has ended.
func (s *Stream) Ended() <-chan struct{} { return s.process.ended }

// Code returns the agent's exit code, or an error if it is unknown. It must be called only after Ended is closed.
func (s *Stream) Code() (int, error) { return s.process.code, s.process.err }

// conversation is a process whose output is read line by line until the agent starts and it becomes a Stream.
type conversation struct {
	*process
	o        LaunchOptions
	token    string // prefix of the lines meant for Kubewright
	prompt   string // sudo's password prompt; empty without sudo
	prompted bool   // whether sudo has been given a password

	buffer    []byte // standard output after the last complete line
	noise     []byte // the tail of the lines without the token
	lineBytes int    // total bytes of all lines

	partRead   chan struct{} // signals that the host has read the latest part of an upload
	sent       atomic.Int64  // bytes uploaded so far
	uploadSize int64         // total size of the upload; 0 if there is none
}

// converse starts a command on a host, and returns a conversation for reading its output. token marks the lines that
// are meant for Kubewright. Opening an SSH session cannot be canceled, so it happens in a goroutine.
func converse(ctx context.Context, c *ssh.Client, command, token string, o LaunchOptions) (*conversation, error) {
	type started struct {
		p   *process
		err error
	}

	done := make(chan started, 1)
	go func() { // exits with the connection at the latest
		p, err := startProcess(c, command)
		if err == nil && ctx.Err() != nil { // the caller has given up
			_ = p.Close()
		}
		done <- started{p: p, err: err}
	}()

	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case s := <-done:
		if s.err != nil {
			return nil, &LaunchError{Host: o.Host, Reason: NotStarted, Err: s.err,
				Remedy: "Check that sshd on the host allows sessions (MaxSessions) and commands"}
		}
		return &conversation{process: s.p, o: o, token: token, partRead: make(chan struct{}, 1)}, nil
	}
}

// next returns the next line of output. While it waits, it answers sudo's password prompt. It gives up after
// LaunchOptions.Patience without a line, a prompt or progress of the upload.
func (v *conversation) next(ctx context.Context) (string, error) {
	const interval = time.Second
	tick := time.NewTicker(interval)
	defer tick.Stop()

	idle := time.Duration(0)
	sent := v.sent.Load()
	for {
		if line, ok := v.takeLine(); ok {
			return line, nil
		}
		if v.lineBytes+len(v.buffer) > maxNoise {
			return "", errTooMuchOutput
		}

		select {
		case b, ok := <-v.out:
			if !ok {
				return "", v.waitEnd(ctx)
			}
			v.buffer = append(v.buffer, b...)
		case <-v.stderrGrew:
			sudoAsked, err := v.answer(ctx)
			if err != nil {
				return "", err
			}
			if sudoAsked {
				idle = 0
			}
		case <-tick.C:
			idle += interval
			if sentNow := v.sent.Load(); sentNow != sent {
				idle = 0
				sent = sentNow
				v.reportUpload(sent)
			}
			if idle >= v.o.Patience {
				return "", errNoOutput
			}
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

// takeLine removes the first complete line from the buffer and returns it. Lines without the token are also kept for
// error messages.
func (v *conversation) takeLine() (string, bool) {
	line, rest, ok := bytes.Cut(v.buffer, []byte("\n"))
	if !ok {
		return "", false
	}

	v.buffer = rest
	v.lineBytes += len(line) + 1
	if !bytes.HasPrefix(line, []byte(v.token)) {
		v.noise = append(append(v.noise, line...), '\n')
		v.noise = v.noise[max(0, len(v.noise)-keptNoise):]
	}
	return string(line), true
}

// reportUpload reports the progress of an unfinished upload.
func (v *conversation) reportUpload(sent int64) {
	if v.uploadSize > 0 && sent < v.uploadSize {
		v.o.Progress(fmt.Sprintf("uploading the agent: %s of %s", megabytes(sent), megabytes(v.uploadSize)))
	}
}

// waitEnd waits for the exit code of a command whose output has ended.
func (v *conversation) waitEnd(ctx context.Context) error {
	select {
	case <-v.ended:
		if v.err != nil { // a command that exits always has an exit code
			return errLost
		}
		return errEnded
	case <-time.After(v.o.Patience):
		return errNoOutput
	case <-ctx.Done():
		return ctx.Err()
	}
}

// answer sends the password if sudo is waiting for it, which is the case when the unterminated last line of standard
// error contains the prompt. It reports whether sudo asked.
func (v *conversation) answer(ctx context.Context) (asked bool, err error) {
	v.mu.Lock()
	lastLine := v.stderr[bytes.LastIndexByte(v.stderr, '\n')+1:]
	sudoWaiting := v.prompt != "" && bytes.Contains(lastLine, []byte(v.prompt))
	if sudoWaiting { // remove the prompt, so that it is handled once and not shown to users
		v.stderr = append(v.stderr[:len(v.stderr)-len(lastLine)], '\n')
	}
	v.mu.Unlock()

	switch {
	case !sudoWaiting:
		return false, nil
	case v.prompted: // sudo asks again
		return true, v.launchError(WrongPassword, errors.New("sudo rejected the password"),
			"Provide the user's password on that host")
	case v.o.SudoPassword == nil:
		return true, v.noPassword()
	}

	password, err := v.o.SudoPassword(ctx, v.o.Host)
	defer clear(password)
	if err != nil {
		return true, err
	}

	// Reserve room for the newline, so that append makes no copy of the password that would stay uncleared.
	line := append(make([]byte, 0, len(password)+1), bytes.TrimRight(password, "\r\n")...)
	defer clear(line[:cap(line)])
	if len(line) == 0 {
		return true, v.noPassword()
	}
	v.prompted = true

	// on io.EOF the command has exited, and next reports why
	if _, err := v.p.Write(append(line, '\n')); err != nil && !errors.Is(err, io.EOF) {
		return true, fmt.Errorf("sending the password to sudo: %w", err)
	}
	return true, nil
}

func (v *conversation) noPassword() error {
	return v.launchError(NoPassword, errors.New("sudo requires the user's password"),
		"Provide the password, allow the user to run sudo without one (NOPASSWD), or log in as root")
}

// uploadPart is the maximum number of uploaded bytes in flight.
const uploadPart = 512 << 10

// send writes a script to the shell's standard input and leaves it open. It ignores write errors, which show up in the
// shell's output or exit.
func (v *conversation) send(script string) {
	go func() { _, _ = io.WriteString(v.p, script) }() // exits with the session
}

// upload starts writing content to the command's standard input in the background. After every uploadPart bytes, the
// writing pauses until acknowledgePart is called. Write errors are ignored, because the receiving script detects them.
func (v *conversation) upload(content io.Reader, size int64) {
	v.uploadSize = size
	go func() { // exits with the session
		b := make([]byte, 64<<10)
		for {
			n, err := io.ReadFull(content, b)
			if _, writeErr := v.p.Write(b[:n]); writeErr != nil {
				return
			}

			sent := v.sent.Add(int64(n))
			partComplete := n > 0 && sent%uploadPart == 0 // uploadPart is a multiple of the buffer's size
			if partComplete {
				select {
				case <-v.partRead:
				case <-v.closed:
					return
				case <-v.ended:
					return
				}
			}
			if err != nil {
				return
			}
		}
	}()
}

// acknowledgePart records that the host has read a part of the upload, so that the next can be sent.
func (v *conversation) acknowledgePart() {
	select {
	case v.partRead <- struct{}{}:
	default: // the host acknowledged more than was sent; the size check catches that
	}
}

// stream returns the rest of the conversation as a Stream.
func (v *conversation) stream() *Stream { return newStream(v.process, v.buffer) }

func (v *conversation) launchError(reason Reason, err error, fix string) error {
	return &LaunchError{Host: v.o.Host, Reason: reason, Err: err, Remedy: fix}
}

// describeEnd adds the exit code or the timeout to an error from next.
func (v *conversation) describeEnd(err error) error {
	switch {
	case errors.Is(err, errEnded):
		return fmt.Errorf("%w with exit code %d", errEnded, v.code)
	case errors.Is(err, errNoOutput):
		return fmt.Errorf("%w for %s", errNoOutput, v.o.Patience)
	}
	return err
}

// outputSuffix returns the host's output in a form that can be appended to an error message.
func (v *conversation) outputSuffix() string {
	var s string
	if errs := v.Stderr(); errs != "" {
		s += "; stderr: " + errs
	}
	if out := printable(append(bytes.Clone(v.noise), v.buffer...)); out != "" {
		s += "; stdout: " + out
	}
	return s
}

// maxLines is the number of lines of a host's output that error messages include.
const maxLines = 8

// printable returns the last lines of a host's output for an error message. It removes control characters and truncates
// long lines.
func printable(b []byte) string {
	var lines []string
	for line := range strings.Lines(string(bytes.ToValidUTF8(b, []byte("?")))) {
		line = strings.TrimSpace(strings.Map(func(r rune) rune {
			switch {
			case r == '\t':
				return ' '
			case !unicode.IsPrint(r):
				return -1 // drops the character
			}
			return r
		}, line))
		if r := []rune(line); len(r) > 300 {
			line = string(r[:300]) + "…"
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-maxLines):], "\n")
}
