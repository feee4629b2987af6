package pull

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
)

// checkBinary verifies, without running it, that file is a Linux executable for the architecture. If version is not
// empty, the binary must also be a Go program of that version.
//
// Cosign signatures state neither the architecture nor the version, so without this check a mirror could serve another
// signed release.
func checkBinary(file io.ReaderAt, arch, version string) error {
	f, err := elf.NewFile(file)
	if err != nil {
		return fmt.Errorf("it is not a Linux executable: %w", err)
	}
	if got := architecture(f); got != arch {
		return fmt.Errorf("it is built for %s, expected %s", got, arch)
	}
	if version == "" {
		return nil
	}

	versions, err := versionVariables(f)
	if err != nil {
		return fmt.Errorf("reading its version: %w", err)
	}
	if !slices.Contains(versions, version) {
		return fmt.Errorf("it is not version %s; the versions in it are %q", version, versions)
	}
	return nil
}

// checkVersionText verifies that a binary contains a version number, other than as the version of a required module. It
// is weaker than checkBinary, but also works if the version is a constant or the executable is position-independent.
func checkVersionText(file io.Reader, number string) error {
	content, err := io.ReadAll(io.LimitReader(file, maxFile))
	if err != nil {
		return err
	}
	count := func(prefix string) int { return bytes.Count(content, []byte(prefix+number)) }
	if count("") == count("\tv")+count("@v") { // in Go's build information and in source paths
		return fmt.Errorf("it is not version %s", number)
	}
	return nil
}

// requiredGlibc returns the newest glibc version among the symbols that an executable imports, or "" if it has none.
func requiredGlibc(file string) (newest string) {
	f, err := elf.Open(file)
	if err != nil {
		return "" // checkBinary reports a file that is not an executable
	}
	defer func() { _ = f.Close() }()
	symbols, _ := f.ImportedSymbols() // fails for a static executable
	for _, s := range symbols {
		version, isGlibc := strings.CutPrefix(s.Version, "GLIBC_")
		if isGlibc && semver.Compare("v"+version, "v"+newest) > 0 {
			newest = version
		}
	}
	return newest
}

// architecture returns Go's name for the architecture of f, or the ELF name if hosts cannot have that architecture.
func architecture(f *elf.File) string {
	switch is64 := f.Class == elf.ELFCLASS64 && f.Data == elf.ELFDATA2LSB; {
	case is64 && f.Machine == elf.EM_X86_64:
		return "amd64"
	case is64 && f.Machine == elf.EM_AARCH64:
		return "arm64"
	}
	return f.Machine.String()
}

// maxVersion is the length limit in bytes for a version string.
const maxVersion = 16

var versionString = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+$`)

// versionVariables returns the sorted initial values of a 64-bit Go program's string variables that look like versions.
//
// Kubernetes and etcd keep the version that they print in such a variable. Go's build information does not have it:
// both build with -trimpath, which omits -ldflags, and from a checkout in which their own modules have no version. The
// symbol table may be stripped, so the variables are found by their layout, an address and a length in a writable
// segment. Unlike a search for the text, this cannot match a help text or the version of a required module.
func versionVariables(f *elf.File) ([]string, error) {
	const word = 8
	var versions []string
	for _, segment := range f.Progs {
		if segment.Type != elf.PT_LOAD || segment.Flags&elf.PF_W == 0 {
			continue
		}
		data, err := io.ReadAll(segment.Open()) // at most the size of the file
		if err != nil {
			return nil, err
		}

		// Start at the first word-aligned address, and read each pair of words as a string header.
		firstAligned := int(-segment.Vaddr % word) // Vaddr is unsigned, so this is the distance to a multiple of word
		for i := firstAligned; i+2*word <= len(data); i += word {
			address := f.ByteOrder.Uint64(data[i:])
			length := f.ByteOrder.Uint64(data[i+word:])
			if length == 0 || length > maxVersion {
				continue
			}
			if text := readMemory(f, address, length); versionString.Match(text) {
				versions = append(versions, string(text))
			}
		}
	}
	slices.Sort(versions)
	return slices.Compact(versions), nil
}

// readMemory returns the bytes that are loaded from f at an address, or nil if the file does not provide them.
func readMemory(f *elf.File, address, length uint64) []byte {
	for _, segment := range f.Progs {
		if segment.Type != elf.PT_LOAD || address < segment.Vaddr || address-segment.Vaddr >= segment.Filesz {
			continue
		}
		b := make([]byte, length)
		if _, err := segment.ReadAt(b, int64(address-segment.Vaddr)); err == nil {
			return b
		}
	}
	return nil
}
