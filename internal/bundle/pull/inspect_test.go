package pull

import (
	"bytes"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/pull/pulltest"
)

func TestCheckBinary(t *testing.T) {
	amd64 := pulltest.Executable("amd64", "v1.37.30", "echo v1.38.0")
	for name, c := range map[string]struct {
		file                []byte
		arch, version, want string
	}{
		"amd64":                {amd64, "amd64", "v1.37.30", ""},
		"arm64":                {pulltest.Executable("arm64", "3.7.4", ""), "arm64", "3.7.4", ""},
		"any version":          {amd64, "amd64", "", ""},
		"other architecture":   {amd64, "arm64", "", "built for amd64, expected arm64"},
		"prefix of version":    {amd64, "amd64", "v1.37.3", `the versions in it are ["v1.37.30"]`},
		"version only in text": {amd64, "amd64", "v1.38.0", "not version v1.38.0"},
		"script":               {[]byte("#!/bin/sh\necho v1.37.30\n"), "amd64", "", "not a Linux executable"},
		"truncated":            {amd64[:210], "amd64", "v1.37.30", "not version"},
	} {
		t.Run(name, func(t *testing.T) {
			checkError(t, checkBinary(bytes.NewReader(c.file), c.arch, c.version), c.want)
		})
	}
}

// linkedVersion is a variable like the one in which Kubernetes and etcd keep their versions.
var linkedVersion = "v91.82.73"

// The test's own binary shows that the layout is the one that Go's linker produces.
func TestVersionOfGoProgram(t *testing.T) {
	self, err := os.Open("/proc/self/exe")
	checkError(t, err, "")
	defer self.Close()
	checkError(t, checkBinary(self, runtime.GOARCH, *addressOf(&linkedVersion)), "")
	checkError(t, checkBinary(self, runtime.GOARCH, "v91.82.74"), "not version")
}

// addressOf keeps the compiler from treating a variable as a constant.
//
//go:noinline
func addressOf(s *string) *string { return s }

func FuzzCheckBinary(f *testing.F) {
	f.Add(pulltest.Executable("amd64", "v1.37.3", ""))
	f.Fuzz(func(t *testing.T, file []byte) {
		if checkBinary(bytes.NewReader(file), "amd64", "v1.37.3") == nil && !bytes.Contains(file, []byte("v1.37.3")) {
			t.Error("accepted a binary that does not contain the version")
		}
	})
}

func TestRequiredGlibcAgreesWithObjdump(t *testing.T) {
	want, _ := exec.Command("sh", "-c",
		`objdump -T /bin/sh | grep -oP 'GLIBC_\K[0-9.]+' | sort -V | tail -n 1`).Output()
	if len(want) == 0 {
		t.Skip("needs objdump and glibc")
	}
	if got := requiredGlibc("/bin/sh"); got+"\n" != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
