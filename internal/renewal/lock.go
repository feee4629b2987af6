package renewal

import (
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Lock is the key in etcd by which control planes take turns.
type Lock struct {
	Key     string   `json:"key"`
	Servers []string `json:"servers"`
	// CA is a file; Certificate is a path without ending.
	CA          string `json:"ca"`
	Certificate string `json:"certificate"`
}

// hold does something under the lock, by the first member that grants it. If none does, the error says why.
func (l Lock) hold(ctx context.Context, env *resource.Env, host string, do func(context.Context) error) (
	held bool, err error,
) {
	config, err := systemd.HTTPAnswers{CA: l.CA, Certificate: l.Certificate}.TLS(env)
	if err != nil {
		return false, fmt.Errorf("cannot take the lock in etcd: %w", err)
	}
	var why []string
	for _, server := range l.Servers {
		err := etcd.Locked(ctx, config, server, l.Key, host, func(ctx context.Context) error {
			held = true
			return do(ctx)
		})
		if held {
			return true, err
		}
		why = append(why, fmt.Sprintf("%s: %v", server, err))
	}
	return false, fmt.Errorf("cannot take the lock in etcd: %s", strings.Join(why, "; "))
}
