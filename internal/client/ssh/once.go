package ssh

import "sync"

// once computes a value once per key. Concurrent callers wait for the result. The zero value is ready to use.
type once[T any] struct{ values sync.Map }

func (o *once[T]) get(key string, compute func() T) T {
	value, _ := o.values.LoadOrStore(key, sync.OnceValue(compute))
	return value.(func() T)()
}
