package facts

// The search path for binaries: first the host's own, then the bundle's.
const (
	SystemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	ToolsDir   = "/opt/kubewright/bin"
)

// The possible values of Host.Lacks. A binary given with a path counts only at that path.
const (
	Nft            = "/usr/sbin/nft"
	IP             = "ip"
	HAProxy        = "/usr/sbin/haproxy"
	Keepalived     = "/usr/sbin/keepalived"
	AppArmorParser = "/sbin/apparmor_parser"
	Mount          = "mount"
	Modprobe       = "modprobe"
	MkfsExt4       = "mkfs.ext4"
	CACertificates = "CA certificates"
)
