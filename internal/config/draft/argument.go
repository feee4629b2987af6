package draft

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ParseHost parses a command-line host argument of the form [NAME=][USER@]ADDRESS[:PORT]. An IPv6 address needs
// brackets if a port follows. The name, user and address are validated later, by File.
func ParseHost(argument string) (Host, error) {
	h := Host{Argument: strings.TrimSpace(argument)}
	login := h.Argument
	if name, rest, named := strings.Cut(login, "="); named {
		h.Name = name
		login = rest
	}
	if at := strings.LastIndex(login, "@"); at == 0 {
		return h, errors.New("missing user before the @")
	} else if at > 0 {
		h.User = login[:at]
		login = login[at+1:]
	}

	address, port, hasPort := splitPort(login)
	h.Address = address
	if address == "" {
		return h, errors.New("missing address")
	}

	if hasPort {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return h, fmt.Errorf("invalid port %q", port)
		}
		h.Port = int(n)
	}
	return h, nil
}

// splitPort is like net.SplitHostPort, but the port is optional and the address may contain the brackets of a range.
func splitPort(s string) (address, port string, hasPort bool) {
	if end := strings.LastIndex(s, "]"); strings.HasPrefix(s, "[") && end > 0 {
		port, hasPort = strings.CutPrefix(s[end+1:], ":")
		if hasPort || port == "" {
			return s[1:end], port, hasPort
		}
	}
	if strings.Count(s, ":") == 1 {
		return strings.Cut(s, ":")
	}
	return s, "", false
}
