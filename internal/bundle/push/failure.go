package push

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Denied reports whether a push failed because of authentication or authorization.
func Denied(err error) bool {
	e, ok := errors.AsType[*transport.Error](err)
	return ok && (e.StatusCode == http.StatusUnauthorized || e.StatusCode == http.StatusForbidden)
}

// privateRealm matches the registry library's refusal of a token server at a private address, which has no error type.
var privateRealm = regexp.MustCompile(`realm host "([0-9a-fA-F.:]+)" is a private or link-local address`)

// explain adds advice to a push error whose cause is the registry's configuration: a token server at a private address,
// or repositories that must be created before the uploads. It returns other errors unchanged.
func (t Target) explain(err error, uploads []upload) error {
	if realm := privateRealm.FindStringSubmatch(err.Error()); realm != nil {
		tokenServer := realm[1]
		return fmt.Errorf("%w\nThe registry sends logins to the address %s, which is allowed only if the registry "+
			"is named by the same address and port. Push to %s, or set the registry's external URL (hostname in "+
			"harbor.yml) to %s", err, tokenServer, t.atAddress(tokenServer), t.Host)
	}

	response, ok := errors.AsType[*transport.Error](err)
	if !ok || !slices.ContainsFunc(response.Errors, isNameUnknown) {
		return err
	}
	repositories := lists.Map(uploads, func(u upload) string { return u.tag.RepositoryStr() })
	slices.Sort(repositories)
	return fmt.Errorf("%w\nThe registry does not create repositories on push. Create these first (on Amazon ECR, with "+
		"\"aws ecr create-repository --repository-name NAME\" or a repository creation template):\n  %s",
		err, strings.Join(slices.Compact(repositories), "\n  "))
}

func isNameUnknown(d transport.Diagnostic) bool { return d.Code == transport.NameUnknownErrorCode }

// atAddress returns the target in the syntax of ParseTarget, with an IP address in place of the host name.
func (t Target) atAddress(ip string) string {
	text := ip
	if _, port, err := net.SplitHostPort(t.Host); err == nil {
		text = net.JoinHostPort(ip, port)
	} else if strings.Contains(ip, ":") {
		text = "[" + ip + "]"
	}
	if t.PlainHTTP {
		text = "http://" + text
	}
	return strings.TrimSuffix(text+"/"+t.Project, "/")
}
