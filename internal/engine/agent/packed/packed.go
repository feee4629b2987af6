// Package packed reads and writes the compressed form in which agents are embedded in kubewright.
//
// A packed agent is one line with the platform, digest and size of the executable, followed by the executable as a
// Zstandard stream. The line lets a run find the agent in a host's cache without decompressing it. Only the program
// that embeds a packed agent reads it, so the format may change freely.
package packed

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// Extension ends the file name of a packed agent.
const Extension = ".packed"

// maxSize is the limit on the size of an executable, in bytes.
const maxSize = 1 << 30

// Header describes an executable.
type Header struct {
	Platform string // for example "linux/amd64"
	Digest   string // SHA-256, hexadecimal
	Size     int64  // bytes
}

// Line returns the first line of the packed agent.
func (h Header) Line() string { return fmt.Sprintf("%s %s %d\n", h.Platform, h.Digest, h.Size) }

// Describe returns the header of an executable.
func Describe(platform string, executable []byte) Header {
	digest := fmt.Sprintf("%x", sha256.Sum256(executable))
	return Header{Platform: platform, Digest: digest, Size: int64(len(executable))}
}

// Pack returns the packed form of an executable. The result depends only on the arguments.
func Pack(platform string, executable []byte) ([]byte, error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	return encoder.EncodeAll(executable, []byte(Describe(platform, executable).Line())), encoder.Close()
}

// ReadHeader returns the header of a packed agent. It may read beyond the header.
func ReadHeader(r io.Reader) (Header, error) { return readHeader(bufio.NewReader(r)) }

func readHeader(r *bufio.Reader) (Header, error) {
	var h Header
	line, err := r.ReadSlice('\n')
	if err == nil {
		_, err = fmt.Sscanf(string(line), "%s %s %d\n", &h.Platform, &h.Digest, &h.Size)
	}
	if err != nil {
		return Header{}, fmt.Errorf("invalid header: %w", err)
	}
	if h.Size < 0 || h.Size > maxSize {
		return Header{}, fmt.Errorf("invalid header: the size %d is not between 0 and %d", h.Size, maxSize)
	}
	return h, nil
}

// Unpack returns the executable in a packed agent, after checking it against the header.
func Unpack(r io.Reader) ([]byte, error) {
	buffered := bufio.NewReader(r)
	h, err := readHeader(buffered)
	if err != nil {
		return nil, err
	}

	decoder, err := zstd.NewReader(buffered)
	if err != nil {
		return nil, err
	}
	defer decoder.Close()

	executable := make([]byte, h.Size)
	if _, err := io.ReadFull(decoder, executable); err != nil {
		return nil, fmt.Errorf("decompressing: %w", err)
	}
	if Describe(h.Platform, executable) != h {
		return nil, errors.New("the content does not match its digest")
	}
	return executable, nil
}
