package policy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/renameio/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/knftables"
)

const (
	// pollTime is the interval at which the attachments are read. Polling needs no inotify instance, of which busy
	// nodes run out.
	pollTime = 50 * time.Millisecond
	// checkTime is the interval at which the tables are checked, and a failure is retried.
	checkTime = time.Second
	// The liveness check fails if one pass of the loop takes longer than hungTime, which must exceed nftTime.
	hungTime = 3 * nftTime
)

// bootFile holds the result of bootRules while the cluster has policies. A systemd unit loads it.
const bootFile = "var/lib/kubewright-policy/boot.nft"

// errNotSynced means that the enforcer leaves the rules as they are, because it has not read all objects yet.
var errNotSynced = errors.New("waiting for the API server to list NetworkPolicies, Namespaces and Pods")

// enforcer keeps a node's tables in line with the API objects.
type enforcer struct {
	log         *slog.Logger
	settings    settings
	api         *api
	router      *kubeRouter
	nft         nft
	root        string
	families    []knftables.Family
	attachments attachmentReader

	// loaded is the view whose rules the tables have, or nil if that is unknown. stamp identifies these rules.
	loaded *view
	stamp  string
	// lastPass is the only field that the health checks read.
	lastPass atomic.Pointer[pass]
}

// pass is the result of one pass of the loop.
type pass struct {
	ended time.Time
	err   error
}

// newEnforcer returns an enforcer that finds the host's files below root.
func newEnforcer(log *slog.Logger, s settings, a *api, router *kubeRouter, n nft, root string) *enforcer {
	e := &enforcer{log: log, settings: s, api: a, router: router, nft: n, root: root,
		families: []knftables.Family{knftables.IPv4Family}, attachments: attachmentReader{root: root}}
	// Pods have link-local IPv6 addresses even in an IPv4 cluster, unless the kernel runs without IPv6.
	if _, err := os.Stat("/proc/net/if_inet6"); err == nil {
		e.families = append(e.families, knftables.IPv6Family)
	}
	e.lastPass.Store(&pass{ended: time.Now(), err: errNotSynced})
	return e
}

// run updates the tables until ctx ends.
func (e *enforcer) run(ctx context.Context) {
	poll := time.NewTicker(pollTime)
	defer poll.Stop()
	check := time.NewTicker(checkTime)
	defer check.Stop()

	for {
		last := e.lastPass.Load().err
		var mayBeOutdated bool
		select {
		case <-ctx.Done():
			return
		case <-e.api.changed:
			mayBeOutdated = true
		case <-poll.C:
			mayBeOutdated = errors.Is(last, errNotSynced) || e.hasTables() && e.attachments.refresh()
		case <-check.C:
			e.forgetDeletedRules(ctx)
			mayBeOutdated = last != nil || e.loaded == nil
		}

		err := last
		if mayBeOutdated {
			err = e.update(ctx)
		}
		e.lastPass.Store(&pass{ended: time.Now(), err: err})
		if isFailure := err != nil && !errors.Is(err, errNotSynced); isFailure && mayBeOutdated && ctx.Err() == nil {
			e.log.Error("the rules are outdated", "error", err.Error())
		}
	}
}

// forgetDeletedRules makes the next update load the rules again if they are no longer in the kernel.
func (e *enforcer) forgetDeletedRules(ctx context.Context) {
	if e.hasTables() && !e.nft.isIntact(ctx, e.families, e.stamp) && ctx.Err() == nil {
		e.log.Warn("another program has deleted the rules; restoring them")
		e.loaded = nil
	}
}

func (e *enforcer) hasTables() bool { return e.loaded != nil && e.loaded.needsRules() }

// update loads the rules for the current objects, unless the tables have them already.
func (e *enforcer) update(ctx context.Context) error {
	v, err := e.currentView()
	if err != nil {
		return err
	}
	if e.loaded != nil && reflect.DeepEqual(*e.loaded, v) {
		return nil
	}

	started := time.Now()
	stamp := rand.Text()
	if err := e.loadAcceptable(ctx, v, stamp); err != nil {
		return err
	}
	if e.loaded == nil || e.loaded.holds != v.holds {
		if err := e.updateBootFile(v.holds); err != nil {
			e.loaded = nil
			return err
		}
	}

	e.loaded = &v
	e.stamp = stamp
	e.log.Info("rules loaded", "protectedPods", len(v.protected), "peers", len(v.peers),
		"milliseconds", time.Since(started).Milliseconds())
	return nil
}

// loadAcceptable replaces the tables. If that fails because of some policies, it loads these without their rules. They
// then deny everything for their own Pods, but do not keep other Pods on the node blocked.
func (e *enforcer) loadAcceptable(ctx context.Context, v view, stamp string) error {
	load := func() error {
		rules, err := e.rulesFor(v)
		if err != nil {
			return err
		}
		return e.nft.replace(ctx, e.families, rules, stamp)
	}
	isAccepted := func(policy *networkingv1.NetworkPolicy) bool {
		alone := v
		alone.policies = []*networkingv1.NetworkPolicy{policy}
		rules, err := e.rulesFor(alone)
		return err == nil && e.nft.accepts(ctx, e.families, rules)
	}

	failure := load()
	if failure == nil || len(v.policies) == 0 || !isAccepted(withoutRules(v.policies[0])) {
		return failure
	}
	v.policies = slices.Clone(v.policies)
	for i, policy := range v.policies {
		if !isAccepted(policy) {
			e.log.Error("a NetworkPolicy cannot be translated, and allows nothing", "policy", nameOf(policy).String(),
				"error", failure.Error())
			v.policies[i] = withoutRules(policy)
		}
	}
	return load()
}

func withoutRules(policy *networkingv1.NetworkPolicy) *networkingv1.NetworkPolicy {
	stripped := *policy
	stripped.Spec.Ingress = nil
	stripped.Spec.Egress = nil
	return &stripped
}

// currentView returns errNotSynced if objects are missing, because rules without them would deny allowed traffic.
func (e *enforcer) currentView() (view, error) {
	if !e.api.synced() {
		return view{}, errNotSynced
	}

	o := observed{node: e.settings.node, dnsCache: e.settings.dnsCache,
		policies: cached[networkingv1.NetworkPolicy](e.api.policies)}
	if len(o.policies) > 0 {
		e.attachments.refresh()
		o.attachments = e.attachments.newestFirst()
		o.namespaces = cached[corev1.Namespace](e.api.namespaces)
		o.localPods = cached[corev1.Pod](e.api.localPods)
	}

	local := localView(o)
	candidates, complete := e.api.peers.pods(local.peerNamespaces(), time.Now())
	if !complete {
		return view{}, errNotSynced
	}
	return local.withPeers(candidates), nil
}

// rulesFor returns the commands that fill the tables. They are empty if the view needs no tables.
func (e *enforcer) rulesFor(v view) (rules string, err error) {
	if len(v.policies) > 0 {
		if rules, err = e.router.rules(v); err != nil {
			return "", err
		}
	}
	if v.holds {
		for _, f := range e.families {
			rules += holdRules(f, v.known)
		}
	}
	return rules, nil
}

func (e *enforcer) updateBootFile(holds bool) error {
	file := filepath.Join(e.root, bootFile)
	if holds {
		return renameio.WriteFile(file, []byte(bootRules(e.families)), 0o600, renameio.WithTempDir(filepath.Dir(file)))
	}
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// alive returns an error if the loop hangs.
func (e *enforcer) alive() error {
	if idle := time.Since(e.lastPass.Load().ended); idle > hungTime {
		return fmt.Errorf("the rules were last checked %s ago", idle.Round(time.Second))
	}
	return nil
}

// ready returns the reason why the rules may be outdated, or nil.
func (e *enforcer) ready() error {
	return cmp.Or(e.api.connection.failure(), e.lastPass.Load().err)
}
