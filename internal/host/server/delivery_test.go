package server

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"google.golang.org/grpc/mem"
)

func piece(content string) *mem.Reader {
	half := len(content) / 2
	return mem.BufferSlice{mem.SliceBuffer(content[:half]), mem.SliceBuffer(content[half:])}.Reader()
}

func TestDelivery(t *testing.T) {
	broken := errors.New("broken")
	for _, test := range []struct {
		name   string
		pieces []string
		end    error
	}{
		{"nothing", nil, io.EOF},
		{"more than the queue", []string{"one ", "", "two ", "t", "hree ", "four ", "five ", "six ", "seven"}, io.EOF},
		{"ends with an error", []string{"one ", "two"}, broken},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := newDelivery()
			go func() {
				for _, p := range test.pieces {
					if err := d.put(piece(p)); err != nil {
						t.Errorf("putting %q: %v", p, err)
					}
				}
				d.end(test.end)
				d.end(errors.New("another reason"))
			}()

			var got bytes.Buffer
			_, err := io.Copy(&got, iotest.OneByteReader(d))
			if want := test.end; (want != io.EOF && !errors.Is(err, want)) || (want == io.EOF && err != nil) {
				t.Errorf("ends with %v, want %v", err, want)
			}
			if want := bytes.Join(bytesOf(test.pieces), nil); !bytes.Equal(got.Bytes(), want) {
				t.Errorf("got %q, want %q", got.Bytes(), want)
			}
		})
	}
}

func bytesOf(texts []string) [][]byte {
	var all [][]byte
	for _, s := range texts {
		all = append(all, []byte(s))
	}
	return all
}

// put must not block once the reader is closed.
func TestDeliveryUnread(t *testing.T) {
	d := newDelivery()
	for range waitingPieces {
		if err := d.put(piece("some")); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	if err := d.put(piece("more")); !errors.Is(err, errUnwanted) {
		t.Errorf("put after Close = %v, want errUnwanted", err)
	}
}
