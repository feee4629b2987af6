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

// Binary is the executable that runs as the agent. It is opened once per run and shared by all hosts of its
// platform.
type Binary struct {
	Digest   string // SHA-256, hexadecimal
	Size     int64  // bytes
	Platform string // target platform, for example "linux/amd64"

	file  io.ReaderAt
	close func() error
	once  sync.Once
	gz    []byte
	err   error
}

// OpenBinary opens the executable at path. An empty path means the running executable, even if it has since been
// replaced on disk. The caller must close the result.
func OpenBinary(path string) (*Binary, error) {
	if path == "" {
		path = "/proc/self/exe"
		if _, err := os.Stat(path); err != nil {
			if path, err = os.Executable(); err != nil {
				return nil, fmt.Errorf("locating the agent binary: %w", err)
			}
		}
	}

	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening the agent binary: %w", err)
	}
	b := &Binary{file: f, close: f.Close}
	if err := b.read(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("reading the agent binary %s: %w", path, err)
	}
	return b, nil
}

// read fills in the platform, size and digest from the binary's ELF header and content.
func (b *Binary) read() error {
	executable, err := elf.NewFile(b.file)
	if err != nil {
		return fmt.Errorf("not a Linux executable: %w", err)
	}

	arch, ok := map[elf.Machine]string{
		elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64", elf.EM_PPC64: "ppc64le",
		elf.EM_S390: "s390x", elf.EM_RISCV: "riscv64", elf.EM_LOONGARCH: "loong64",
	}[executable.Machine]
	if !ok {
		return fmt.Errorf("unsupported architecture %s", executable.Machine)
	}

	b.Platform = "linux/" + arch
	hash := sha256.New()
	const toTheEnd = 1 << 62 // the size is not known yet
	if b.Size, err = io.Copy(hash, io.NewSectionReader(b.file, 0, toTheEnd)); err != nil {
		return err
	}
	b.Digest = hex.EncodeToString(hash.Sum(nil))
	return nil
}

// Close closes the file, if there is one.
func (b *Binary) Close() error { return b.close() }

// Reader returns a new reader of the executable.
func (b *Binary) Reader() *io.SectionReader { return io.NewSectionReader(b.file, 0, b.Size) }

// content returns the data to upload and its size. The compressed form is created on first use and reused for all
// hosts.
func (b *Binary) content(compressed bool) (io.Reader, int64, error) {
	if !compressed {
		return b.Reader(), b.Size, nil
	}

	b.once.Do(func() {
		var gz bytes.Buffer
		var w *gzip.Writer
		// All hosts wait for this. For 37 MB, level 2 takes 0.46 s; level 5 takes 0.78 s and saves only 8%.
		if w, b.err = gzip.NewWriterLevel(&gz, 2); b.err != nil {
			return
		}
		if _, b.err = io.Copy(w, b.Reader()); b.err == nil {
			b.err = w.Close()
		}
		b.gz = gz.Bytes()
	})
	return bytes.NewReader(b.gz), int64(len(b.gz)), b.err
}
