package facts

// Where programs are looked for: the host's own, then those of the bundle.
const (
	SystemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	ToolsDir   = "/opt/kubewright/bin"
)

// What a host may lack (Host.Lacks). Programs with a path are of use only there.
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
