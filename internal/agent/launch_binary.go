package agent

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// Binary is the program that runs on hosts. It is opened once a run, and shared by all hosts.
type Binary struct {
	Digest   string // SHA-256, hexadecimal
	Size     int64  // bytes
	Platform string // that it runs on: "linux/amd64"

	file *os.File
	once sync.Once
	gz   []byte
	err  error
}

// OpenBinary opens the program at a path; an empty one is this process's own, even if it was replaced on the disk
// since. It must be closed.
func OpenBinary(path string) (*Binary, error) {
	if path == "" {
		path = "/proc/self/exe"
		if _, err := os.Stat(path); err != nil {
			if path, err = os.Executable(); err != nil {
				return nil, fmt.Errorf("looking for the program to run on hosts: %w", err)
			}
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening the program to run on hosts: %w", err)
	}
	b := &Binary{file: f}
	if err := b.read(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("reading the program to run on hosts: %s: %w", path, err)
	}
	return b, nil
}

func (b *Binary) read() error {
	e, err := elf.NewFile(b.file)
	if err != nil {
		return fmt.Errorf("hosts run Linux, and it is no program for it: %w", err)
	}
	arch, ok := map[elf.Machine]string{
		elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64", elf.EM_PPC64: "ppc64le",
		elf.EM_S390: "s390x", elf.EM_RISCV: "riscv64", elf.EM_LOONGARCH: "loong64",
	}[e.Machine]
	if !ok {
		return fmt.Errorf("it is for %s, which is not supported", e.Machine)
	}
	b.Platform = "linux/" + arch
	hash := sha256.New()
	if b.Size, err = io.Copy(hash, io.NewSectionReader(b.file, 0, 1<<62)); err != nil {
		return err
	}
	b.Digest = hex.EncodeToString(hash.Sum(nil))
	return nil
}

// Close closes the file.
func (b *Binary) Close() error { return b.file.Close() }

// spaceNeeded is the disk space in bytes that it needs on a host, with some to spare.
func (b *Binary) spaceNeeded() int64 { return b.Size + 1<<20 }

// content is the content to upload, and its size. Compressed it is made when the first host needs it, and kept for the
// others.
func (b *Binary) content(compressed bool) (io.Reader, int64, error) {
	if !compressed {
		return io.NewSectionReader(b.file, 0, b.Size), b.Size, nil
	}
	b.once.Do(func() {
		var gz bytes.Buffer
		var w *gzip.Writer
		// All hosts wait for it: 37 MB take 0.46 s by this level, 0.78 s by the fifth, for 8 % less to send.
		if w, b.err = gzip.NewWriterLevel(&gz, 2); b.err != nil {
			return
		}
		if _, b.err = io.Copy(w, io.NewSectionReader(b.file, 0, b.Size)); b.err == nil {
			b.err = w.Close()
		}
		b.gz = gz.Bytes()
	})
	return bytes.NewReader(b.gz), int64(len(b.gz)), b.err
}
