package resource

import (
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Process is a process on the host, identified by its ID. Its methods read /proc. They report nothing about a process
// that has exited.
type Process int

// Path returns the path of an entry in the process's directory in /proc.
func (p Process) Path(entry string) string { return "/proc/" + strconv.Itoa(int(p)) + "/" + entry }

// Suspended reports whether a signal such as SIGSTOP has stopped the process.
func (p Process) Suspended(env *Env) bool {
	stat, _ := ReadFile(env, p.Path("stat"))
	// The state follows the command name, which is in parentheses and may contain any character.
	return strings.HasPrefix(string(stat)[strings.LastIndex(string(stat), ")")+1:], " T ")
}

// Frozen reports whether the process is in a frozen cgroup. It reports false with cgroup v1.
func (p Process) Frozen(env *Env) bool {
	membership, _ := ReadFile(env, p.Path("cgroup"))
	cgroup, unified := strings.CutPrefix(strings.TrimSpace(string(membership)), "0::")
	if !unified {
		return false
	}
	events, _ := ReadFile(env, "/sys/fs/cgroup"+cgroup+"/cgroup.events")
	return strings.Contains(string(events), "frozen 1")
}

// Suspension returns the condition of a service or container whose process is suspended.
func Suspension(subject string) condition.Condition {
	return condition.New(condition.Suspended, subject, subject+" is suspended (SIGSTOP or a frozen cgroup)")
}

// ContainerProcess returns the process with the lowest ID in a running container. The result found is false if the
// container has no process. All runtimes put the container's ID into the name of its cgroup.
func ContainerProcess(env *Env, container string) (first Process, found bool) {
	type key struct{}
	cached := true // becomes false if this call reads the list itself
	all, _ := env.Memo.Memoize(key{}, func() (cgroups, error) {
		cached = false
		return readCgroups(env), nil
	})
	first, found = all.firstIn(container)
	if !found && cached {
		return readCgroups(env).firstIn(container) // the container may be newer than the shared list
	}
	return first, found
}

// cgroups holds the content of /proc/PID/cgroup for all processes.
type cgroups map[Process]string

func readCgroups(env *Env) cgroups {
	all := cgroups{}
	names, _ := env.Files.List("/proc")
	for _, name := range names {
		if id, err := strconv.Atoi(name); err == nil {
			content, _ := ReadFile(env, Process(id).Path("cgroup"))
			all[Process(id)] = string(content)
		}
	}
	return all
}

func (all cgroups) firstIn(container string) (first Process, found bool) {
	for p, text := range all {
		// CRI-O runs a monitor for each container, in a cgroup with a similar name.
		if (!found || p < first) && strings.Contains(text, container) && !strings.Contains(text, "conmon-"+container) {
			first = p
			found = true
		}
	}
	return first, found
}

// ModifiedSince reports whether a file was written after a process started. It tolerates a clock that was wrong: it
// ignores a modification in the future, and one before the boot, whose time the kernel corrects with the clock.
func ModifiedSince(env *Env, path string, started time.Time) bool {
	info, err := env.Files.Stat(path)
	if err != nil || !info.ModTime.After(started) || info.ModTime.After(env.Kernel.Now()) {
		return false
	}
	stat, _ := ReadFile(env, "/proc/stat")
	for line := range strings.Lines(string(stat)) {
		if text, found := strings.CutPrefix(line, "btime "); found { // the boot time
			boot, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
			return info.ModTime.After(time.Unix(boot, 0))
		}
	}
	return true
}

// TrustStores returns the paths of the host's CA bundle on Debian and on Red Hat systems. A Go program reads the bundle
// once.
func TrustStores() []string {
	return []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"}
}
