package resource

import "sync"

// Memo shares the results of expensive reads among the resources that are observed for one plan. It must not outlive
// that observation, or be used while resources are applied. A nil Memo shares nothing.
type Memo struct{ results sync.Map }

// Memoize returns the result of the first call to read for a key, including its error. Concurrent callers wait for that
// call, and must not modify the result. As with context values, each caller should define its own key type.
func Memoize[T any](m *Memo, key any, read func() (T, error)) (T, error) {
	if m == nil {
		return read()
	}
	once, _ := m.results.LoadOrStore(key, sync.OnceValues(read))
	return once.(func() (T, error))()
}
