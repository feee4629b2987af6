package limited

// Tail is a writer that keeps only the end of a stream.
type Tail struct {
	// Keep is the number of bytes to keep.
	Keep int

	kept []byte
	size int64
}

func (t *Tail) Write(p []byte) (int, error) {
	t.size += int64(len(p))
	t.kept = append(t.kept, p...)
	t.kept = t.kept[max(0, len(t.kept)-t.Keep):]
	return len(p), nil
}

// Bytes returns the end of the stream.
func (t *Tail) Bytes() []byte { return t.kept }

// Size returns the length of the whole stream.
func (t *Tail) Size() int64 { return t.size }
