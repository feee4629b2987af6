package ssh

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"strings"

	"golang.org/x/crypto/ssh"
)

// The markers of lines in known_hosts.
const (
	noMarker    = "" // an ordinary host key
	markCA      = "@cert-authority"
	markRevoked = "@revoked"
)

// knownKey is the key and marker on a known_hosts line.
type knownKey struct {
	place  string // file:line
	marker string
	key    ssh.PublicKey
}

// knownLine is a known_hosts line. It matches hosts by patterns, or a single host by a hash.
type knownLine struct {
	knownKey
	patterns []string
	salted   hash.Hash
	sum      []byte
}

// knownFile is a parsed known_hosts file. It is not safe for concurrent use.
type knownFile struct {
	info  fs.FileInfo
	lines []knownLine
	found map[string][]knownKey // cache by host, since a search computes a hash for each hashed line
}

// parseKnownHosts parses a known_hosts file and reports the lines that it skips through notice.
func parseKnownHosts(file, content string, notice func(string)) *knownFile {
	f := &knownFile{found: map[string][]knownKey{}}
	for i, text := range strings.Split(content, "\n") {
		fields := strings.Fields(text)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		line, err := parseKnownLine(fields)
		line.place = fmt.Sprintf("%s:%d", file, i+1)
		if err != nil {
			notice(fmt.Sprintf("%s: %v; skipping the line", line.place, err))
			continue
		}
		f.lines = append(f.lines, line)
	}
	return f
}

// parseKnownLine parses the fields of a known_hosts line: [MARKER] HOSTS TYPE KEY. HOSTS is either a comma-separated
// list of patterns or one hashed name, "|1|SALT|HASH".
func parseKnownLine(fields []string) (l knownLine, err error) {
	if fields[0] == markCA || fields[0] == markRevoked {
		l.marker = fields[0]
		fields = fields[1:]
	}
	if len(fields) < 3 || fields[0][0] == '@' {
		return l, errors.New("expected [@cert-authority or @revoked] HOSTS TYPE KEY")
	}

	blob, err := base64.StdEncoding.DecodeString(fields[2])
	if err == nil {
		l.key, err = ssh.ParsePublicKey(blob)
	}
	if err != nil || l.key.Type() != fields[1] {
		return l, errors.New("invalid key")
	}

	hashed, ok := strings.CutPrefix(fields[0], "|1|")
	if !ok {
		l.patterns = strings.Split(strings.ToLower(fields[0]), ",")
		return l, nil
	}

	encodedSalt, encodedHash, _ := strings.Cut(hashed, "|")
	salt, err := base64.StdEncoding.DecodeString(encodedSalt)
	if err == nil {
		l.sum, err = base64.StdEncoding.DecodeString(encodedHash)
	}
	if err != nil || len(l.sum) != sha1.Size {
		return l, errors.New("invalid hashed host name")
	}
	l.salted = hmac.New(sha1.New, salt)
	return l, nil
}

// find returns the entries for a host, given in known_hosts syntax: host, or [host]:port.
func (f *knownFile) find(host string) []knownKey {
	keys, cached := f.found[host]
	if cached {
		return keys
	}

	name := []byte(host)
	sum := make([]byte, 0, sha1.Size)
	for i := range f.lines {
		l := &f.lines[i]
		matchesHost := matchesAny(l.patterns, host)
		if l.salted != nil { // the line has a hashed name instead of patterns, so hash the host with the same salt
			l.salted.Reset()
			_, _ = l.salted.Write(name)
			matchesHost = bytes.Equal(l.salted.Sum(sum), l.sum)
		}
		if matchesHost || l.marker == markRevoked { // a revoked key is revoked for every host
			keys = append(keys, l.knownKey)
		}
	}
	f.found[host] = keys
	return keys
}
