package renewal

import (
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Lock describes the etcd lock that makes control plane nodes renew their certificates one at a time.
type Lock struct {
	Key     string   `json:"key"`
	Servers []string `json:"servers"`
	// CA is the path of the CA certificate. Certificate is the path of the client key pair without the .crt or .key
	// suffix.
	CA          string `json:"ca"`
	Certificate string `json:"certificate"`
}

// hold calls do while holding the lock, which it acquires through the first etcd member that grants it. If no member
// does, held is false and the error lists each failure.
func (l Lock) hold(ctx context.Context, env *resource.Env, host string, do func(context.Context) error) (
	held bool, err error,
) {
	config, err := systemd.HTTPAnswers{CA: l.CA, Certificate: l.Certificate}.TLS(env)
	if err != nil {
		return false, fmt.Errorf("cannot acquire the renewal lock in etcd: %w", err)
	}

	var failures []string
	for _, server := range l.Servers {
		err := etcd.Lock{Key: l.Key, Holder: host}.Hold(ctx, config, server, func(ctx context.Context) error {
			held = true
			return do(ctx)
		})
		if held {
			return true, err
		}
		failures = append(failures, fmt.Sprintf("%s: %v", server, err))
	}
	return false, fmt.Errorf("cannot acquire the renewal lock in etcd: %s", strings.Join(failures, "; "))
}
