package cluster

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// maxBGPPassword is the size limit of a TCP MD5 key in bytes (TCP_MD5SIG_MAXKEYLEN in Linux).
const maxBGPPassword = 80

// bgpPasswords reads the passwords of the BGP peers.
func (l *loader) bgpPasswords(ctx context.Context) {
	for i, peer := range l.c.Addons.LoadBalancer.BGPPeers {
		if peer.PasswordFile == "" {
			continue
		}

		field := fmt.Sprintf("addons.loadBalancer.bgpPeers[%d].passwordFile", i)
		l.read(BGPLogins, func() error {
			password, err := l.secrets.password(ctx, v1alpha1.Credentials{PasswordFile: peer.PasswordFile})
			if err != nil {
				return inField(field, err)
			}
			if len(password) > maxBGPPassword {
				return fmt.Errorf("%s: the password is longer than %d bytes, the limit of TCP MD5", field,
					maxBGPPassword)
			}

			if l.c.BGPPasswords == nil {
				l.c.BGPPasswords = map[string]string{}
			}
			l.c.BGPPasswords[peer.Address] = password
			return nil
		})
	}
}
