package machines

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// Debian serves security updates from another host. A mirror must have both directories.
const (
	debianServer   = "http://ftp.debian.org"
	securityServer = "http://security.debian.org"
)

// debianKeyring is a file of the package debian-archive-keyring, which Ubuntu also has.
const debianKeyring = "usr/share/keyrings/debian-archive-keyring.gpg"

var (
	isDebian = regexp.MustCompile(`(?m)^ID="?debian"?$`)
	// hasSource matches a source in either of apt's formats. Installers leave files that hold only a comment.
	hasSource = regexp.MustCompile(`(?m)^\s*(deb\s|URIs:)`)
	mirrorURL = regexp.MustCompile(`^https?://[^\s#]+$`)
)

// aptSources is a file of package sources. Its name tells apt the format.
type aptSources struct {
	name, text string
	// origin tells users where the sources come from.
	origin string
}

func checkMirror(mirror string) error {
	if mirror != "" && !mirrorURL.MatchString(mirror) {
		return invalid("invalid Debian mirror %q: expected a URL such as http://mirror.example", mirror)
	}
	return nil
}

// packageSources returns the sources of a Debian release, for the computer with the given root directory. For mirror,
// see UpOptions.DebianMirror.
func packageSources(root fs.FS, release, mirror string) (aptSources, error) {
	if mirror == "" {
		if local, ok := ownSources(root, release); ok {
			return local, nil
		}
	}

	if _, err := fs.Stat(root, debianKeyring); err != nil {
		return aptSources{}, fmt.Errorf("cannot verify Debian's packages without /%s; install it: apt-get install "+
			"debian-archive-keyring", debianKeyring)
	}
	mirror = strings.TrimSuffix(mirror, "/")
	archive := cmp.Or(mirror, debianServer) + "/debian"
	security := cmp.Or(mirror, securityServer) + "/debian-security"
	source := func(url, suite string) string {
		return fmt.Sprintf("deb [signed-by=/%s] %s %s main\n", debianKeyring, url, suite)
	}
	text := source(archive, release) + source(archive, release+"-updates") + source(security, release+"-security")
	return aptSources{name: "sources.list", text: text, origin: "the Debian mirror"}, nil
}

// ownSources returns this computer's apt sources, changed to the given release. It returns false if the computer does
// not run Debian, or has no sources in the usual files.
func ownSources(root fs.FS, release string) (aptSources, bool) {
	osRelease, _ := fs.ReadFile(root, "etc/os-release") // a system without this file is not Debian
	if !isDebian.Match(osRelease) {
		return aptSources{}, false
	}

	for _, file := range []string{"etc/apt/sources.list.d/debian.sources", "etc/apt/sources.list"} {
		content, _ := fs.ReadFile(root, file)
		if !hasSource.Match(content) {
			continue
		}
		text := string(content)
		for _, other := range releases { // the same mirrors serve all releases
			text = strings.ReplaceAll(text, " "+other, " "+release)
		}
		return aptSources{name: path.Base(file), text: text, origin: "the sources in /" + file}, true
	}
	return aptSources{}, false
}
