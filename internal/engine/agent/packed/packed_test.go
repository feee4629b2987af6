package packed

import (
	"bytes"
	"strings"
	"testing"
)

func TestPack(t *testing.T) {
	executable := bytes.Repeat([]byte("an agent\n"), 1000)
	data, err := Pack("linux/arm64", executable)
	if err != nil || len(data) > len(executable)/10 {
		t.Fatalf("Pack returned %d bytes, %v", len(data), err)
	}

	want := Describe("linux/arm64", executable)
	if got, err := ReadHeader(bytes.NewReader(data)); err != nil || got != want {
		t.Errorf("ReadHeader = %v, %v; want %v", got, err, want)
	}
	if got, err := Unpack(bytes.NewReader(data)); err != nil || !bytes.Equal(got, executable) {
		t.Errorf("Unpack returned %d bytes, %v", len(got), err)
	}

	for name, damaged := range map[string]string{
		"empty":         "",
		"truncated":     string(data[:len(data)-10]),
		"other digest":  strings.Replace(string(data), want.Digest, strings.Repeat("0", 64), 1),
		"smaller size":  strings.Replace(string(data), " 9000\n", " 8999\n", 1),
		"negative size": strings.Replace(string(data), " 9000\n", " -1\n", 1),
		"huge size":     strings.Replace(string(data), " 9000\n", " 9000000000000\n", 1),
	} {
		if _, err := Unpack(strings.NewReader(damaged)); err == nil {
			t.Errorf("%s: Unpack succeeded, want an error", name)
		}
	}
}

func FuzzReadHeader(f *testing.F) {
	f.Add("linux/amd64 0123 5\n")
	f.Fuzz(func(t *testing.T, data string) {
		if h, err := ReadHeader(strings.NewReader(data)); err == nil && (h.Size < 0 || h.Size > maxSize) {
			t.Errorf("ReadHeader accepted the size %d", h.Size)
		}
	})
}
