package keyrotation

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// storage finds the values in etcd that are not encrypted as a Rewritten requires.
type storage struct {
	want    Rewritten
	env     *resource.Env
	api     *kube.Client
	tls     *tls.Config
	prefix  string // ends in a slash
	builtIn map[string]schema.GroupVersionResource
}

// storage prepares a scan of etcd: it connects to the API, and loads the credentials for etcd and the list of built-in
// resources. It first validates r.Marker, the prefix of the values that are encrypted with the wanted key. An empty
// marker means that no value should be encrypted.
func (r Rewritten) storage(ctx context.Context, env *resource.Env) (s storage, err error) {
	// Without the final colon, the marker of "key-1" would match values of "key-10".
	namesKey := strings.HasPrefix(r.Marker, encryptedPrefix) && strings.HasSuffix(r.Marker, ":") &&
		strings.Count(r.Marker, ":") >= 5
	if r.Marker != "" && !namesKey {
		return s, fmt.Errorf("the marker %q does not name a key; expected \"k8s:enc:PROVIDER:VERSION:KEY:\"", r.Marker)
	}

	s = storage{want: r, env: env, prefix: strings.TrimSuffix(path.Join("/", r.Prefix), "/") + "/"}
	if s.api, err = r.Open(ctx, env); err != nil {
		return s, err
	}
	if s.tls, err = (systemd.HTTPAnswers{CA: r.EtcdCA, Certificate: r.EtcdClient}).TLS(env); err != nil {
		return s, fmt.Errorf("cannot load the credentials for etcd: %w", err)
	}
	s.builtIn, err = s.api.BuiltIn(ctx)
	return s, kubeapi.MarkTransient(err)
}

// stale returns up to limit objects that are not stored with the wanted encryption, from the main etcd and the events
// etcd.
func (s storage) stale(ctx context.Context, limit int) ([]storedObject, error) {
	// Check for a namespace that every cluster has: an empty result from the wrong etcd or prefix would prove nothing.
	landmark := s.prefix + "namespaces/kube-system"
	if _, keysRead, err := s.scan(ctx, s.want.Etcd, landmark, 1); err != nil {
		return nil, err
	} else if keysRead == 0 {
		return nil, fmt.Errorf("etcd at %s has no key %s; check --etcd-servers and --etcd-prefix of the API servers",
			words.Join(s.want.Etcd, kubeapi.MaxNames), landmark)
	}

	objects, _, err := s.scan(ctx, s.want.Etcd, s.prefix, limit)
	if err != nil || len(objects) == limit || len(s.want.EventsEtcd) == 0 {
		return objects, err
	}
	events, _, err := s.scan(ctx, s.want.EventsEtcd, s.prefix, limit-len(objects))
	return append(objects, events...), err
}

// scan returns up to limit objects below a prefix that are not stored with the wanted encryption, and the number of
// keys that it has read. It tries the etcd members in order, and starts over with the next member if one fails. An
// interruption ends the scan without trying another member.
func (s storage) scan(ctx context.Context, members []string, prefix string, limit int) (
	stale []storedObject, keysRead int, err error,
) {
	var reasons []string
	for _, member := range members {
		var interruptErr error
		stale = nil
		keysRead = 0
		err := etcd.Values(ctx, s.tls, member, prefix, func(key string, value []byte) bool {
			if o := storedAt(s.prefix, key, s.builtIn); o.stale(value, s.want.Marker, s.want.Resources) {
				stale = append(stale, o)
			}
			keysRead++
			if keysRead%20000 == 0 {
				s.env.ReportProgress(fmt.Sprintf("reading etcd: %d objects", keysRead))
				interruptErr = interruption(ctx, s.env)
			}
			return len(stale) < limit && interruptErr == nil
		})

		interruptErr = cmp.Or(interruptErr, ctx.Err())
		if interruptErr != nil {
			return stale, keysRead, interruptErr
		}
		if err == nil {
			return stale, keysRead, nil
		}
		reasons = append(reasons, member+": "+err.Error())
	}

	return nil, 0, resource.TransientError{
		Err: fmt.Errorf("cannot read from any etcd member: %s",
			cmp.Or(strings.Join(reasons, "; "), "no member is known"))}
}
