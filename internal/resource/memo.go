package resource

import (
	"context"
	"sync"
)

// Memo shares the results of expensive reads among the resources that are observed for one plan. It must not outlive
// that observation, or be used while resources are applied. A nil Memo shares nothing.
type Memo struct{ results sync.Map }

// Memoize returns the result of the first call to read for a key, including its error. Concurrent callers wait for that
// call, and must not modify the result. As with context values, each caller should define its own key type.
func (m *Memo) Memoize[T any](key any, read func() (T, error)) (T, error) {
	if m == nil {
		return read()
	}
	once, _ := m.results.LoadOrStore(key, sync.OnceValues(read))
	return once.(func() (T, error))()
}

// ShareReads gives env a Memo, and makes it query systemd only once for each unit.
func (env *Env) ShareReads() {
	env.Memo = &Memo{}
	env.Systemd = sharedSystemd{env.Systemd, env.Memo}
}

// sharedSystemd returns the first answer for each unit to all callers.
type sharedSystemd struct {
	Systemd
	memo *Memo
}

func (s sharedSystemd) Unit(ctx context.Context, name string) (UnitState, error) {
	type key string
	return s.memo.Memoize(key(name), func() (UnitState, error) { return s.Systemd.Unit(ctx, name) })
}

func (s sharedSystemd) Service(ctx context.Context, name string) (ServiceState, error) {
	type key string
	return s.memo.Memoize(key(name), func() (ServiceState, error) { return s.Systemd.Service(ctx, name) })
}

// ListNftables returns the output of "nft list KIND", which it shares through the Memo. nft reads the whole ruleset
// for it.
func (env *Env) ListNftables(ctx context.Context, kind string) (string, error) {
	type key string
	return env.Memo.Memoize(key(kind), func() (string, error) { return env.Output(ctx, "nft", "list", kind) })
}
