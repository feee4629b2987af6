package ssh

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// block is a Host or Match line in an ssh_config(5) file, with the options that follow it. Every file starts with an
// implicit Host *.
type block struct {
	head     option
	criteria []criterion // only for Match
	options  []option
}

// option is one line of an ssh_config(5) file.
type option struct {
	place   string // file:line
	keyword string // in lower case
	args    []string
	err     error // why the line is invalid
}

// criterion is one of the conditions of a Match line.
type criterion struct {
	name, arg string
	negated   bool
}

// parseConfig parses an ssh_config(5) file. Invalid lines are kept, with their error.
func parseConfig(file, content string) []block {
	// The lines before the first Host or Match line apply to every host, as if they followed "Host *".
	blocks := []block{{head: option{keyword: "host", args: []string{"*"}}}}
	for i, line := range strings.Split(content, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		o := parseOption(line)
		o.place = fmt.Sprintf("%s:%d", file, i+1)
		if o.keyword != "host" && o.keyword != "match" {
			last := &blocks[len(blocks)-1]
			last.options = append(last.options, o)
			continue
		}

		b := block{head: o}
		if o.keyword == "match" && o.err == nil {
			b.criteria, b.head.err = parseCriteria(o.args)
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// parseOption parses a line of the form "Keyword arguments" or "Keyword=arguments". The err field of the result is set
// if the line is invalid.
func parseOption(line string) option {
	end := strings.IndexAny(line+" ", " \t=") // the added space ends a keyword without arguments
	o := option{keyword: strings.ToLower(line[:end])}
	rest := strings.TrimLeft(line[end:], " \t=")
	if o.keyword == "proxycommand" { // the shell splits the command
		o.args = []string{rest}
	} else {
		o.args, o.err = splitArguments(rest)
		if o.err != nil {
			return o
		}
	}

	if len(o.args) == 0 || o.args[0] == "" {
		o.err = errors.New("missing value")
		return o
	}
	o.err = checkOption(o.keyword, o.args)
	return o
}

// splitArguments splits a line into arguments. It handles quotes, backslashes and comments as ssh(1) does.
func splitArguments(s string) ([]string, error) {
	var args []string
	for {
		s = strings.TrimLeft(s, " \t")
		if s == "" || s[0] == '#' {
			return args, nil
		}

		arg, rest, err := cutArgument(s)
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
		s = rest
	}
}

// cutArgument returns the argument at the start of s without its quotes and escapes, and the text after it.
func cutArgument(s string) (arg, rest string, err error) {
	var text []byte
	var quote byte // the open quote, or 0
	for ; s != ""; s = s[1:] {
		c := s[0]
		quoted := quote != 0
		switch {
		case !quoted && (c == ' ' || c == '\t'):
			return string(text), s, nil
		case c == '\\' && len(s) > 1 && canBeEscaped(s[1], quoted):
			s = s[1:]
			text = append(text, s[0])
		case !quoted && (c == '"' || c == '\''):
			quote = c
		case c == quote:
			quote = 0
		default:
			text = append(text, c)
		}
	}

	if quote != 0 {
		return "", "", errors.New("unterminated quote")
	}
	return string(text), "", nil
}

// canBeEscaped reports whether a backslash before c is an escape. Any other backslash is kept.
func canBeEscaped(c byte, quoted bool) bool {
	return c == '\'' || c == '"' || c == '\\' || (c == ' ' && !quoted)
}

// parseCriteria parses the arguments of a Match line in ssh_config(5). A criterion may be negated with "!", and its
// value follows either "=" or as the next argument.
func parseCriteria(args []string) ([]criterion, error) {
	var list []criterion
	for ; len(args) > 0; args = args[1:] {
		name, arg, hasValue := strings.Cut(args[0], "=")
		c := criterion{arg: arg}
		c.name, c.negated = strings.CutPrefix(strings.ToLower(name), "!")
		switch c.name {
		case "all", "canonical", "final": // these take no value
		case "exec", "host", "originalhost", "user", "localuser", "localnetwork", "tagged", "sessiontype":
			if !hasValue {
				args = args[1:]
				if len(args) == 0 {
					return nil, fmt.Errorf("%s needs a value", c.name)
				}
				c.arg = args[0]
			}
		default:
			return nil, fmt.Errorf("unsupported criterion %q", name)
		}

		if c.name == "localnetwork" {
			if err := checkCIDRs(c.arg); err != nil {
				return nil, err
			}
		}
		list = append(list, c)
	}
	return list, nil
}

// checkCIDRs returns an error for the first invalid entry in a comma-separated list.
func checkCIDRs(list string) error {
	for cidr := range strings.SplitSeq(list, ",") {
		if _, err := netip.ParsePrefix(cidr); err != nil {
			return fmt.Errorf("%q is not a CIDR", cidr)
		}
	}
	return nil
}
