package auth

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// The hashes were made with "openssl passwd", "openssl sha1" and the C library's crypt.
func TestCheckSecret(t *testing.T) {
	const long = "a password that is longer than two MD5 sums"
	for _, c := range []struct{ password, hash string }{
		{"secret", "$apr1$Ab3/x.9Z$CqwqWukd53gjfjeICFaIa/"},
		{"", "$apr1$salt$AnXM5PAEa9T4ruYbwPoUh/"},
		{long, "$apr1$salt$hw7vqZsLeCXAmvUcImOMv1"},
		{"pässword", "$1$salt$2joA30L/61x5jGlXRr5mr1"},
		{"secret", "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="},
		{"secret", "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"},
	} {
		if !CheckSecret(c.password, c.hash) {
			t.Errorf("%q does not match %s", c.password, c.hash)
		}
		if CheckSecret(c.password+"x", c.hash) || CheckSecret(c.hash, c.hash) {
			t.Errorf("a wrong password matches %s", c.hash)
		}
	}
	for _, hash := range []string{"", "secret", "$2", "{SHA}", "$$$", "$apr1$$", "$6$salt$"} {
		if CheckSecret("", hash) || CheckSecret("secret", hash) {
			t.Errorf("a password matches the invalid hash %q", hash)
		}
	}
}

func TestChallenge(t *testing.T) {
	w := httptest.NewRecorder()
	(&BasicAuth{Realm: "shop"}).RequireAuth(w, nil)
	if w.Code != http.StatusUnauthorized || w.Header().Get("WWW-Authenticate") != `Basic realm="shop"` {
		t.Errorf("got %d, %v", w.Code, w.Header())
	}
}
