package ssh

import "sync"

// once computes one value for each key; others who ask meanwhile wait for it. The zero value is ready.
type once[T any] struct{ values sync.Map }

func (o *once[T]) get(key string, compute func() T) T {
	value, _ := o.values.LoadOrStore(key, sync.OnceValue(compute))
	return value.(func() T)()
}
