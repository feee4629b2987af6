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
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/systemd"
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

func (r Rewritten) storage(ctx context.Context, env *resource.Env) (s storage, err error) {
	// Without the final colon, the marker of "key-1" would match values of "key-10".
	if r.Marker != "" && (!strings.HasPrefix(r.Marker, encryptedPrefix) || !strings.HasSuffix(r.Marker, ":") ||
		strings.Count(r.Marker, ":") < 5) {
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

// stale returns up to most stale objects from the main etcd and the events etcd.
func (s storage) stale(ctx context.Context, most int) ([]storedObject, error) {
	// Check for a namespace that every cluster has: an empty result from the wrong etcd or prefix would prove nothing.
	landmark := s.prefix + "namespaces/kube-system"
	if _, read, err := s.scan(ctx, s.want.Etcd, landmark, 1); err != nil {
		return nil, err
	} else if read == 0 {
		return nil, fmt.Errorf("etcd at %s has no key %s; check --etcd-servers and --etcd-prefix of the API servers",
			words.Join(s.want.Etcd, kubeapi.MaxNames), landmark)
	}

	found, _, err := s.scan(ctx, s.want.Etcd, s.prefix, most)
	if err != nil || len(found) == most || len(s.want.EventsEtcd) == 0 {
		return found, err
	}
	events, _, err := s.scan(ctx, s.want.EventsEtcd, s.prefix, most-len(found))
	return append(found, events...), err
}

// scan reads the values below a prefix. It tries the members in order until one completes the scan.
func (s storage) scan(ctx context.Context, members []string, prefix string, most int) (stale []storedObject, read int,
	err error) {
	var reasons []string
	for _, member := range members {
		var stopped error
		stale = nil
		read = 0
		err := etcd.Values(ctx, s.tls, member, prefix, func(key string, value []byte) bool {
			if o := storedAt(s.prefix, key, s.builtIn); o.stale(value, s.want.Marker, s.want.Resources) {
				stale = append(stale, o)
			}
			read++
			if read%20000 == 0 {
				s.env.ReportProgress(fmt.Sprintf("reading etcd: %d objects", read))
				stopped = interruption(ctx, s.env)
			}
			return len(stale) < most && stopped == nil
		})

		stopped = cmp.Or(stopped, ctx.Err())
		if err == nil || stopped != nil {
			return stale, read, stopped
		}
		reasons = append(reasons, member+": "+err.Error())
	}

	return nil, 0, resource.TransientError{
		Err: fmt.Errorf("cannot read from any etcd member: %s",
			cmp.Or(strings.Join(reasons, "; "), "no member is known"))}
}
