package cluster

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// maxHeartbeatURL is the size limit of the URL in bytes.
const maxHeartbeatURL = 2048

// heartbeatURL returns the URL from its source, or "" if it is not selected, cannot be read or is invalid.
func (l *loader) heartbeatURL(ctx context.Context, source v1alpha1.HeartbeatURL) (address string) {
	const field = "backup.heartbeatURL"
	l.read(BackupHeartbeat, func() error {
		text, err := l.secrets.password(ctx,
			v1alpha1.Credentials{PasswordFile: source.File, PasswordEnv: source.Env, PasswordCommand: source.Command})
		if err != nil {
			return inField(field, err)
		}
		if !isHeartbeatURL(text) {
			return fmt.Errorf("%s: the source must hold one http or https URL of at most %d bytes, without spaces",
				field, maxHeartbeatURL)
		}
		address = text
		return nil
	})
	return address
}

func isHeartbeatURL(text string) bool {
	if len(text) > maxHeartbeatURL || strings.ContainsFunc(text, unicode.IsSpace) {
		return false
	}
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
}
