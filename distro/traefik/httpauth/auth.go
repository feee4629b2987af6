// Package auth replaces github.com/containous/go-http-auth for Traefik's authentication middlewares. The version that
// Traefik requires was not available as a Go module, and the previous one lets unknown users pass digest
// authentication. This package supports basic authentication, and rejects all requests for digest authentication.
package auth

import (
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"strings"

	"golang.org/x/crypto/bcrypt"
)

// SecretProvider returns the password hash of a user, or "" for an unknown user.
type SecretProvider func(user, realm string) string

// BasicAuth holds the settings for basic authentication (RFC 7617). Traefik checks passwords with CheckSecret.
type BasicAuth struct {
	Realm   string
	Secrets SecretProvider
}

// RequireAuth asks the client for credentials.
func (a *BasicAuth) RequireAuth(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("WWW-Authenticate", `Basic realm="`+a.Realm+`"`)
	http.Error(w, "401 Unauthorized", http.StatusUnauthorized)
}

// CheckSecret reports whether password matches a hash from an htpasswd file, in bcrypt, SHA-1 or MD5 format. No
// password matches a hash in another format.
func CheckSecret(password, hash string) bool {
	var computed string
	switch fields := strings.Split(hash, "$"); {
	case strings.HasPrefix(hash, "$2"):
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	case strings.HasPrefix(hash, "{SHA}"):
		sum := sha1.Sum([]byte(password))
		computed = "{SHA}" + base64.StdEncoding.EncodeToString(sum[:])
	case len(fields) == 4 && (fields[1] == "apr1" || fields[1] == "1") && len(password) <= maxMD5Password:
		computed = md5Crypt(password, "$"+fields[1]+"$", fields[2])
	default:
		return false
	}
	return subtle.ConstantTimeCompare([]byte(computed), []byte(hash)) == 1
}

// DigestAuth rejects every request.
type DigestAuth struct{}

// NewDigestAuthenticator returns a DigestAuth.
func NewDigestAuthenticator(string, SecretProvider) *DigestAuth { return &DigestAuth{} }

// CheckAuth returns an empty user name, which means that authentication failed.
func (*DigestAuth) CheckAuth(*http.Request) (user string, info *string) { return "", nil }

// RequireAuth tells the client that digest authentication is not supported.
func (*DigestAuth) RequireAuth(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "this build of Traefik does not support digest authentication; use basic authentication",
		http.StatusNotImplemented)
}

// RequireAuthStale is the same as RequireAuth.
func (a *DigestAuth) RequireAuthStale(w http.ResponseWriter, r *http.Request) { a.RequireAuth(w, r) }

// DigestAuthParams returns no parameters. Traefik uses them only for its access log.
func DigestAuthParams(string) map[string]string { return nil }
