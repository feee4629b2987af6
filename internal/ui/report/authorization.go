package report

import "strings"

// Authorization is the result of the authorize command for one host.
type Authorization struct {
	Host string `json:"host"`
	// Installed is the fingerprint of the installed SSH key, or empty if the host already accepted a key.
	Installed string `json:"installed,omitempty"`
	Error     string `json:"error,omitempty"`
}

func (a Authorization) String() string {
	switch {
	case strings.HasPrefix(a.Error, a.Host+" ("), strings.HasPrefix(a.Error, a.Host+": "):
		return a.Error
	case a.Error != "":
		return a.Host + ": " + a.Error
	case a.Installed != "":
		return a.Host + ": installed key " + a.Installed + " and verified the login"
	}
	return a.Host + ": already accepts a key"
}
