package ssh

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// purpose distinguishes how an expanded string will be used: as a name or as a shell command.
type purpose int

const (
	forName purpose = iota
	forShell
)

// expand expands the tokens of ssh_config(5). It also expands ${VARIABLE}, except in shell commands, where the shell
// does that.
func (s *settings) expand(text string, p purpose) (string, error) {
	var out strings.Builder
	for text != "" {
		value := text[:1] // by default, copy one byte
		rest := text[1:]
		var ok bool
		switch {
		case text[0] == '%':
			token := text[:min(2, len(text))]
			value, ok = s.token(token)
			if !ok {
				return "", fmt.Errorf("unknown token %q", token)
			}
			// Addresses and user names can come from records on hosts, which must not be able to inject commands here.
			isAddressOrUser := strings.Contains("hjknr", token[1:]) // %h, %j, %k, %n or %r
			if p == forShell && isAddressOrUser && !plainWord(value) {
				return "", fmt.Errorf("%s expands to %q, which is not safe in a shell command", token, value)
			}
			rest = text[2:]
		case p == forName && strings.HasPrefix(text, "${"):
			var name string
			name, rest, _ = strings.Cut(text[2:], "}")
			value, ok = os.LookupEnv(name)
			if !ok {
				return "", fmt.Errorf("environment variable %s is not set", name)
			}
		}

		out.WriteString(value)
		text = rest
	}
	return out.String(), nil
}

// plainWord reports whether a word has no shell metacharacters and cannot be mistaken for a flag.
func plainWord(word string) bool {
	return !strings.HasPrefix(word, "-") && !strings.ContainsFunc(word, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.:@%+/", r)
	})
}

// token returns the value of a token such as "%h", as defined under TOKENS in ssh_config(5). It reports false for an
// unknown token.
func (s *settings) token(name string) (string, bool) {
	shortHostname, _, _ := strings.Cut(s.local.hostname, ".")
	jumpHost := ""
	if s.enabled("proxyjump") {
		_, last := cutLast(s.value("proxyjump"))
		_, jumpHost, _, _ = splitBastion(last) // an error is reported when the bastion is used
	}

	value, ok := map[string]string{
		"%%": "%", "%d": s.local.Home, "%h": s.host(), "%i": strconv.Itoa(os.Getuid()), "%j": jumpHost,
		"%k": cmp.Or(s.value("hostkeyalias"), s.original), "%L": shortHostname, "%l": s.local.hostname,
		"%n": s.original, "%p": s.port(), "%r": s.user(), "%u": s.local.user,
		"%C": fmt.Sprintf("%x", sha1.Sum([]byte(s.local.hostname+s.host()+s.port()+s.user()+jumpHost))),
	}[name]
	return value, ok
}

// path expands the tokens, variables and ~ in a file name.
func (s *settings) path(name string) (string, error) {
	name, err := s.expand(name, forName)
	return s.local.expandHome(name), err
}

// paths returns the files that a keyword names, without duplicates, or the defaults if no valid line sets the keyword.
// The values "none" and /dev/null name no file, but still turn the defaults off.
func (s *settings) paths(keyword string, defaults ...string) []string {
	var list []string
	configured := false
	for _, o := range s.options[keyword] {
		for _, name := range o.args {
			path, err := s.path(name)
			if err != nil {
				s.skip(o, err)
				continue
			}
			configured = true
			if !isNoFile(path) && !slices.Contains(list, path) {
				list = append(list, path)
			}
		}
	}

	if configured {
		return list
	}
	for _, name := range defaults {
		list = append(list, s.local.expandHome(name))
	}
	return list
}
