package draft

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// commonLogin returns the SSH settings for all hosts, including a user or port that every host shares.
func commonLogin(in Input) v1alpha1.SSH {
	common := v1alpha1.SSH{User: in.User, Key: in.Key}
	first := in.Hosts[0]
	if !slices.ContainsFunc(in.Hosts, func(h Host) bool { return h.User != first.User }) {
		common.User = cmp.Or(first.User, in.User)
	}
	if !slices.ContainsFunc(in.Hosts, func(h Host) bool { return h.Port != first.Port }) {
		common.Port = first.Port
	}
	return common
}

// ownLogin returns the SSH settings of a host that differ from the common ones.
func (h Host) ownLogin(common v1alpha1.SSH) (own v1alpha1.SSH) {
	if h.User != common.User {
		own.User = h.User
	}
	if h.Port != common.Port {
		own.Port = h.Port
	}
	return own
}

// login formats SSH settings as single-line YAML, starting with the user.
func login(s v1alpha1.SSH) string {
	var fields []string
	if s.User != "" {
		fields = append(fields, "user: "+quoted(s.User))
	}
	if s.Port != 0 {
		fields = append(fields, "port: "+strconv.Itoa(s.Port))
	}
	if s.Key != "" {
		fields = append(fields, "key: "+quoted(s.Key))
	}
	return "{" + strings.Join(fields, ", ") + "}"
}
