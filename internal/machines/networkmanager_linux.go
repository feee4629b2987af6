package machines

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// networkManagerConf leaves eth0, the resolver and the host name to the machine's own configuration. It also replaces
// the udev rule that excludes veth interfaces, because machines run no udev.
const networkManagerConf = `[main]
no-auto-default=*
rc-manager=unmanaged
hostname-mode=none

[keyfile]
unmanaged-devices=interface-name:eth0;interface-name:veth*
`

// configureNetworkManager keeps NetworkManager, if the root file system has it, from starting DHCP on eth0 at the first
// boot.
func configureNetworkManager(root string) error {
	path := filepath.Join(root, "etc/NetworkManager/conf.d/machine.conf")
	err := os.WriteFile(path, []byte(networkManagerConf), 0o644)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
