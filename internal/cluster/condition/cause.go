package condition

import "regexp"

// causes recognizes the errors of the kernel, Kubernetes, etcd, container runtimes and Go's libraries. The first match
// wins, so specific errors precede those that often accompany them. No pattern may match Kubewright's own wording,
// which TestCausesMatchNoOwnText checks.
var causes = []struct {
	reason  Reason
	pattern *regexp.Regexp
}{
	// The kernel reports exhausted inotify watches as a full disk.
	{InotifyExhausted, regexp.MustCompile(`inotify.*o space left on device|o space left on device.*inotify`)},
	{DiskFull, regexp.MustCompile(`[Nn]o space left on device`)},
	{DatabaseFull, regexp.MustCompile(`database space exceeded|(?:alarm:|ALARM )NOSPACE`)},
	{CertificateExpired, regexp.MustCompile(`current time \S+ is after|client certificate is expired`)},
	{PortInUse, regexp.MustCompile(`[Aa]ddress already in use`)},
	{DiskError, regexp.MustCompile(`[Rr]ead-only file system|[Ii]nput/output error`)},
	{ClockSkew, regexp.MustCompile(`current time \S+ is before|is not valid yet|clock drift`)},
	{CertificateRejected, regexp.MustCompile(`tls: expired certificate`)},
	{Killed, regexp.MustCompile(`OOMKilled`)},
	{SwapOn, regexp.MustCompile(`running with swap on`)},
	{BindFailed, regexp.MustCompile(`cannot bind socket`)},
	{NoBufferSpace, regexp.MustCompile(`no buffer space available`)},
	{NoPodAddress, regexp.MustCompile(`no IP addresses available`)},
	{ExecFailed, regexp.MustCompile(`exec format error|executable file not found|exec: .*no such file`)},
	{NotSupported, regexp.MustCompile(`operation not supported|unknown filesystem`)},
	{LookupFailed, regexp.MustCompile(`lookup \S+.*(?:server misbehaving|i/o timeout|connection refused)`)},
	{HandshakeTimeout, regexp.MustCompile(`TLS handshake timeout`)},
	{EtcdTimeout, regexp.MustCompile(`etcdserver: (?:request timed out|leader changed|no leader)`)},
	{ImagePullFailed, regexp.MustCompile(`ErrImagePull|ImagePullBackOff|failed to pull`)},
	{RuntimeDown, regexp.MustCompile(
		`runtime\.v1\.RuntimeService|container runtime is down|dial unix \S*(?:containerd|crio|cri-dockerd)\.sock`)},
	{NodeSilent, regexp.MustCompile(`stopped posting node status`)},
	{DiskPressure, regexp.MustCompile(`\[DiskPressure\]`)},
	{MemoryPressure, regexp.MustCompile(`\[MemoryPressure\]`)},
	{HostPortsTaken, regexp.MustCompile(`didn't have free ports`)},
	{NodesExcluded, regexp.MustCompile(`untolerated taint|were unschedulable`)},
	{DeadlineExceeded, regexp.MustCompile(`deadline exceeded`)},
}

// peerErrors matches the errors of the kernel, Go, etcd and Docker for a peer that may yet come up.
var peerErrors = regexp.MustCompile(`(?i)connection (refused|reset)|no route to host|network is unreachable|` +
	`i/o timeout|deadline exceeded|connect: no such file|cannot fetch cluster info|cannot connect to`)

// CauseOf classifies the error of another program in a text. It returns "" if the text contains no known error.
func CauseOf(text string) Reason {
	for _, c := range causes {
		if c.pattern.MatchString(text) {
			return c.reason
		}
	}
	return ""
}

// WithExitCode returns the condition with the cause Killed if the code stands for SIGKILL, unless the program logged a
// more specific cause. systemd reports the signal's number, and container runtimes add 128.
func (c Condition) WithExitCode(code int) Condition {
	const sigkill = 9
	if code%128 != sigkill {
		return c
	}
	for _, known := range causes {
		if known.reason == c.Cause || known.reason == Killed {
			c.Cause = known.reason
			break
		}
	}
	return c
}
