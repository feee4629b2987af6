package machines

// UpOptions describes the machines that Up creates.
type UpOptions struct {
	Count      int    // number of machines, 1 to 100, named NamePrefix1, NamePrefix2, …
	NamePrefix string // start of the machine names: lower-case letters, digits and hyphens
	Hardware          // resource limits of new machines
	Debian     int    // Debian version of new machines; 0 means DefaultDebian
	// DebianMirror is the URL of a server with the directories debian and debian-security, from which a root file
	// system is built. By default, a Debian computer uses its own package sources, and any other uses Debian's servers.
	DebianMirror string
	// IPFamily is the IP family of a new set, and must match that of an existing set. Empty means IPv4 for a new set,
	// and matches any existing set.
	IPFamily IPFamily
	// SetCPUs and SetMemory apply the CPU and memory limits to existing machines too.
	SetCPUs, SetMemory bool
}

// DefaultDebian is the default Debian version of machines.
const DefaultDebian = 12

// Default directories for sets and for the root file systems that machines are installed from.
const (
	DefaultStateDir = "/var/lib/kubewright-machines"
	DefaultCacheDir = "/var/cache/kubewright"
)

// Config identifies a set of local test machines and its directories.
type Config struct {
	Name string // the set's name
	// StateDir defaults to DefaultStateDir. Machines can run only from the default; other directories are for tests of
	// the on-disk state.
	StateDir string
	CacheDir string // defaults to DefaultCacheDir
	// Program is the kubewright binary that supervises and boots the machines. It defaults to this process's
	// executable, so tests must set it.
	Program string
	// Packages lists Debian packages to install in addition to those of a minimal server. The list is not stored, so it
	// must be given whenever machines are created or reset.
	Packages []string
	// Progress, if not nil, receives progress messages for a machine, or for the set if machine is "". It may be called
	// concurrently.
	Progress func(machine, message string)
}
