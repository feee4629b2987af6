package e2e

import (
	"crypto/sha256"
	"debug/elf"
	"debug/macho"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var releaseTargets = flag.String("release-targets", "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64",
	"the platforms that TestMakeRelease builds; they must include this computer's")

// testTag is the version that tests give to HEAD in a temporary clone. It is higher than any real tag, because Go
// reports the highest tag of a commit.
const testTag = "v1.999.0"

// taggedClone returns a new clone of the repository, in which HEAD has testTag.
func taggedClone(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	head := strings.TrimSpace(must(t, "git", "rev-parse", "HEAD"))
	must(t, "git", "clone", "--quiet", "--shared", "--no-checkout", "../..", dir)
	must(t, "git", "-C", dir, "checkout", "--quiet", "--detach", head)
	must(t, "git", "-C", dir, "tag", "--no-sign", testTag)
	return dir
}

// programVersion is a part of the JSON output of "kubewright version".
type programVersion struct{ Version, Commit, Platform string }

// versionOf returns the output of a program's version command.
func versionOf(t *testing.T, program string) programVersion {
	t.Helper()
	var v programVersion
	if err := json.Unmarshal([]byte(must(t, program, "version", "--output", "json")), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// TestMakeRelease makes a release of HEAD twice, under different conditions, and inspects it with the usual tools.
func TestMakeRelease(t *testing.T) {
	first := taggedClone(t)
	second := taggedClone(t)
	targets := "TARGETS=" + *releaseTargets
	must(t, "make", "-C", first, "release", targets)
	must(t, "sh", "-ec", `umask 077; chmod -R go= "$0"; TZ=Asia/Tokyo GOAMD64=v2 make -C "$0" release "$1"`, second,
		targets)
	sums := must(t, "cat", first+"/dist/SHA256SUMS")
	testlog.Print(t, "\n"+sums)
	if again := must(t, "cat", second+"/dist/SHA256SUMS"); again != sums {
		t.Errorf("the second release differs:\n%s", again)
	}
	must(t, "sh", "-ec", `cd "$0"/dist; sha256sum --check --strict SHA256SUMS`, first)

	base := first + "/dist/kubewright_" + testTag[1:]
	sbom := must(t, "cat", base+".cdx.json")
	files := 1
	mentions(t, sbom, "kubewright-agent_linux_amd64", "kubewright-agent_linux_arm64", "pkg:golang/stdlib@1.27.",
		"pkg:golang/github.com/containernetworking/plugins@")
	for target := range strings.FieldsSeq(*releaseTargets) {
		goos, arch, _ := strings.Cut(target, "/")
		name := base + "_" + goos + "_" + arch
		dir := t.TempDir()
		must(t, "tar", "-C", dir, "-xzf", name+".tar.gz")
		files++
		checkExecutable(t, dir+"/kubewright", target)
		checkAgentsEmbedded(t, dir+"/kubewright", first+"/bin/release/agents")
		mentions(t, sbom, sha256OfFile(t, dir+"/kubewright"))
		if goos == "linux" {
			checkDeb(t, name+".deb", arch, dir)
			checkRPM(t, name+".rpm", arch, dir)
			files += 2
		}
	}
	if got := strings.Count(sums, "\n"); got != files {
		t.Errorf("SHA256SUMS lists %d files, want %d", got, files)
	}

	dir := t.TempDir()
	must(t, "tar", "-C", dir, "-xzf", base+"_linux_"+runtime.GOARCH+".tar.gz")
	if v := versionOf(t, dir+"/kubewright"); v.Version != testTag || len(v.Commit) != 40 {
		t.Errorf("the program reports %+v, want %s and a clean commit", v, testTag)
	}
	for _, shell := range []string{"bash", "fish", "zsh"} {
		if must(t, "cat", dir+"/completions/kubewright."+shell) != must(t, dir+"/kubewright", "completion", shell) {
			t.Errorf("the %s completion in the archive differs from the program's", shell)
		}
	}
}

func sha256OfFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// checkExecutable checks that a program's header is for the platform and, on Linux, that it is linked statically.
func checkExecutable(t *testing.T, path, platform string) {
	t.Helper()
	var got string
	if f, err := macho.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		got = map[macho.Cpu]string{macho.CpuAmd64: "darwin/amd64", macho.CpuArm64: "darwin/arm64"}[f.Cpu]
	} else if f, err := elf.Open(path); err == nil {
		defer func() { _ = f.Close() }()
		got = map[elf.Machine]string{elf.EM_X86_64: "linux/amd64", elf.EM_AARCH64: "linux/arm64"}[f.Machine]
		if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
			t.Errorf("%s is linked dynamically", path)
		}
	}
	if got != platform {
		t.Errorf("%s is for %q, want %s", path, got, platform)
	}
}

// checkAgentsEmbedded checks that a program contains the packed agents of both architectures from dir.
func checkAgentsEmbedded(t *testing.T, program, dir string) {
	t.Helper()
	content := must(t, "cat", program)
	for _, arch := range []string{"amd64", "arm64"} {
		checkExecutable(t, dir+"/linux-"+arch, "linux/"+arch)
		if !strings.Contains(content, must(t, "cat", dir+"/linux-"+arch+".packed")) {
			t.Errorf("%s does not embed the %s agent", program, arch)
		}
	}
}

// packagedFiles returns a sorted line for each file that a package must install, with its path, permissions, owner and
// digest. The content comes from the unpacked archive.
func packagedFiles(t *testing.T, archive, license, zshDir string) []string {
	t.Helper()
	lines := []string{"/usr/bin/kubewright -rwxr-xr-x root " + sha256OfFile(t, archive+"/kubewright")}
	for path, source := range map[string]string{
		"/usr/share/bash-completion/completions/kubewright":    "completions/kubewright.bash",
		"/usr/share/fish/vendor_completions.d/kubewright.fish": "completions/kubewright.fish",
		zshDir + "/_kubewright":                                "completions/kubewright.zsh",
		license:                                                "LICENSE",
	} {
		lines = append(lines, path+" -rw-r--r-- root "+sha256OfFile(t, filepath.Join(archive, source)))
	}
	for page := range strings.FieldsSeq(must(t, "ls", archive+"/man/man1")) {
		path := "/man/man1/" + page
		lines = append(lines, "/usr/share"+path+" -rw-r--r-- root "+sha256OfFile(t, archive+path))
	}
	slices.Sort(lines)
	return lines
}

func checkDeb(t *testing.T, deb, arch, archive string) {
	t.Helper()
	if got, want := must(t, "dpkg-deb", "--show", "--showformat=${Package} ${Version} ${Architecture}", deb),
		"kubewright "+testTag[1:]+"-1 "+arch; got != want {
		t.Errorf("%s is %q, want %q", deb, got, want)
	}

	root := t.TempDir()
	must(t, "dpkg-deb", "--extract", deb, root)
	var got []string
	for line := range strings.Lines(must(t, "find", root, "!", "-type", "d", "-printf", `/%P %M %u\n`)) {
		got = append(got, strings.TrimSpace(line)+" "+sha256OfFile(t, root+strings.Fields(line)[0]))
	}

	slices.Sort(got)
	want := packagedFiles(t, archive, "/usr/share/doc/kubewright/copyright", "/usr/share/zsh/vendor-completions")
	if !slices.Equal(got, want) {
		t.Errorf("%s installs:\n%q\nwant:\n%q", deb, got, want)
	}
}

func checkRPM(t *testing.T, file, arch, archive string) {
	t.Helper()
	database := t.TempDir()
	rpm := func(args ...string) string {
		return strings.TrimSpace(must(t, "rpm", slices.Concat([]string{"--dbpath", database}, args, []string{file})...))
	}
	rpm("--checksig") // verifies the digests of the header and the payload
	name := "kubewright-" + testTag[1:] + "-1." + map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[arch]
	if got := rpm("-qp", "--qf", "%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH} %{BUILDHOST}"); got != name+" kubewright" {
		t.Errorf("%s is %q, want %s from the build host kubewright", file, got, name)
	}

	got := strings.Split(rpm("-qp", "--qf", `[%{FILENAMES} %{FILEMODES:perms} %{FILEUSERNAME} %{FILEDIGESTS}\n]`), "\n")
	slices.Sort(got)
	want := packagedFiles(t, archive, "/usr/share/licenses/kubewright/LICENSE", "/usr/share/zsh/site-functions")
	if !slices.Equal(got, want) {
		t.Errorf("%s installs:\n%q\nwant:\n%q", file, got, want)
	}
}
