package registry

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/pbkdf2"

	"github.com/kubewright/kubewright/internal/cluster/source"
)

// Users holds the accounts that may log in, by name.
type Users map[string]User

// User is a registry account. Its salt is deterministic, so that the value is identical on all hosts and in every plan.
type User struct {
	Salt string `json:"salt"`
	Hash []byte `json:"hash"`
	// PublicKey, if set, lets a client with the private key get a token for pulls. See ClientKeyPair.
	PublicKey ed25519.PublicKey `json:"publicKey,omitempty"`
	Rights
}

// NewUser returns a User with the hash of password.
func NewUser(salt, password string, rights Rights) User {
	return User{Salt: salt, Rights: rights,
		Hash: pbkdf2.Key([]byte(password), []byte(salt), 100_000, sha256.Size, sha256.New)}
}

// The registry uses token authentication instead of distribution's htpasswd. Docker chooses one authentication method
// per registry, and only tokens allow anonymous pulls together with password-protected pushes.
const (
	tokenPath = "/token"
	tokenTime = time.Hour
)

// token returns a bearer token that is valid on all hosts until the given Unix time, or until the user's password
// changes.
func (u Users) token(name string, until int64) string {
	text := fmt.Sprintf("%s~%d", name, until)
	mac := hmac.New(sha256.New, u[name].Hash)
	mac.Write([]byte(text))
	return fmt.Sprintf("%s~%x", text, mac.Sum(nil))
}

// bearer returns the user that a token belongs to, or "" if the token is invalid or anonymous.
func (u Users) bearer(token string, now time.Time) string {
	name, rest, _ := strings.Cut(token, "~")
	expiry, _, _ := strings.Cut(rest, "~")
	until, _ := strconv.ParseInt(expiry, 10, 64) // a non-numeric expiry counts as expired
	if _, known := u[name]; !known || now.Unix() > until || !hmac.Equal([]byte(token), []byte(u.token(name, until))) {
		return ""
	}
	return name
}

// byPassword returns the user that a request authenticates as with basic auth, or "". Nodes send their password with
// every request, so correct passwords are cached and hashed only once.
func (s *server) byPassword(r *http.Request) string {
	name, password, hasCredentials := r.BasicAuth()
	if !hasCredentials {
		return ""
	}
	cacheKey := sha256.Sum256([]byte(name + ":" + password))
	if _, verified := s.logins.Load(cacheKey); verified {
		return name
	}

	// Hashing is slow, so clients take turns.
	client := source.IP(r.RemoteAddr)
	verified := false
	s.hashing.do(r.Context(), client, func() {
		_, verified = s.logins.Load(cacheKey)
		if verified { // verified by an earlier request in the queue
			return
		}

		user, known := s.users[name]
		// An unknown user has no hash, so the comparison fails, but takes as long as for a known one.
		verified = hmac.Equal(user.Hash, NewUser(user.Salt, password, Rights{}).Hash)
		switch {
		case verified:
			s.logins.Store(cacheKey, true)
		case known:
			s.refusals.print(s.log, fmt.Sprintf("login from %s failed: wrong password for %s", client, name))
		default: // the name may be a password that was typed into the wrong field
			s.refusals.print(s.log, fmt.Sprintf("login from %s failed: unknown user", client))
		}
	})

	if !verified {
		return ""
	}
	return name
}

// serveToken issues a bearer token for the user of a request, or an anonymous one if no login is required.
func (s *server) serveToken(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet { // clients try OAuth first
		return apiError(http.StatusNotFound, "UNSUPPORTED", "tokens are issued by GET")
	}
	name := s.byPassword(r)
	// Docker sends its Docker Hub credentials to mirrors. They must not fail a pull that needs no login.
	anonymous := r.Header.Get("Authorization") == "" || strings.HasSuffix(r.URL.Query().Get("scope"), ":pull")
	if name == "" && anonymous {
		name = s.users.byCertificate(r.TLS.PeerCertificates)
	}
	if name == "" && (s.Private || !anonymous) {
		return apiError(http.StatusUnauthorized, "UNAUTHORIZED", "wrong user name or password")
	}
	reply(w, map[string]any{"token": s.users.token(name, time.Now().Add(tokenTime).Unix()),
		"expires_in": tokenTime.Seconds() / 2})
	return nil
}

// authorize checks that a request is allowed and returns its user, or "" for an anonymous request. Every user may read
// every repository, so the catalog and the source of a cross-repository blob mount need no further check.
func (s *server) authorize(w http.ResponseWriter, r *http.Request, repository string, writes bool) (string, error) {
	name := s.byPassword(r)
	token, hasToken := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if hasToken {
		name = s.users.bearer(token, time.Now())
	}
	// Clients request /v2/ to learn how to log in, so it gets the challenge even if pulls need no login.
	asksHowToLogIn := r.URL.Path == "/v2/" && !hasToken
	switch {
	case name == "" && (writes || s.Private || asksHowToLogIn):
		w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm=%q,service="kubewright"`,
			"https://"+r.Host+tokenPath))
		return "", apiError(http.StatusUnauthorized, "UNAUTHORIZED", "log in as one of the registry's users")
	case writes:
		return name, s.checkWrite(name, repository)
	}
	return name, nil
}
