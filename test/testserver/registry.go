package main

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// serveRegistry serves this binary's image as USER/basic and USER/token, named after the authentication scheme. Each
// user may pull only their own repositories. The server's certificate is untrusted.
func serveRegistry(port, password string) error {
	image, err := ownImage()
	if err != nil {
		return err
	}
	content, err := contentOf(image)
	if err != nil {
		return err
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /token", func(w http.ResponseWriter, r *http.Request) {
		// The token is the client's encoded user name and password, so both schemes are verified in the same way.
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Basic ")
		_, _ = fmt.Fprintf(w, `{"token": %q}`, cmp.Or(token, "anonymous"))
	})

	// Docker and CRI-O discover the authentication scheme here.
	mux.HandleFunc("GET /v2/{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="https://`+r.Host+`/token"`)
		w.WriteHeader(http.StatusUnauthorized)
	})

	mux.HandleFunc("GET /v2/{owner}/{way}/", func(w http.ResponseWriter, r *http.Request) {
		scheme := map[string]string{"basic": "Basic", "library": "Bearer", "token": "Bearer"}[r.PathValue("way")]
		user := userOf(r.Header.Get("Authorization"), scheme, password)
		log.Printf("%s %s as %q", r.Method, r.URL, user)
		switch user {
		case "": // the credentials are missing or wrong
			w.Header().Set("WWW-Authenticate", scheme+` realm="https://`+r.Host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		case r.PathValue("owner"): // the user owns the repository
			b, isBlob := content[path.Base(r.URL.Path)]
			if !isBlob {
				b = content["manifest"]
				w.Header().Set("Content-Type", "application/vnd.docker.distribution.manifest.v2+json")
			}
			w.Header().Set("Content-Length", strconv.Itoa(len(b)))
			_, _ = w.Write(b)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	})

	listener, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	(&httptest.Server{Listener: listener, Config: &http.Server{Handler: mux}}).StartTLS()
	select {} // the server runs in the background
}

// contentOf returns an image's blobs by digest, and its manifest under the key "manifest".
func contentOf(image v1.Image) (map[string][]byte, error) {
	m, err := image.Manifest()
	if err != nil {
		return nil, err
	}

	content := map[string][]byte{}
	for _, d := range append(m.Layers, m.Config) {
		blob, err := image.LayerByDigest(d.Digest)
		if err != nil {
			return nil, err
		}
		r, err := blob.Compressed()
		if err != nil {
			return nil, err
		}
		if content[d.Digest.String()], err = io.ReadAll(r); err != nil {
			return nil, err
		}
	}
	content["manifest"], err = image.RawManifest()
	return content, err
}

// userOf returns the user name from an authorization header, or "" if the header is missing or the password is wrong.
func userOf(header, scheme, password string) string {
	login, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(header, scheme+" "))
	if user, given, _ := strings.Cut(string(login), ":"); err == nil && given == password {
		return user
	}
	return ""
}

// serveProxy forwards every request to one local port, regardless of the requested host. It listens on port, and
// requires the password.
func serveProxy(port, targetPort, password string) error {
	return http.ListenAndServe(":"+port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		log.Print(r.Method, " ", r.Host)
		if userOf(r.Header.Get("Proxy-Authorization"), "Basic", password) == "" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect {
			rewrite := func(p *httputil.ProxyRequest) { p.Out.URL.Host = "127.0.0.1:" + targetPort }
			(&httputil.ReverseProxy{Rewrite: rewrite}).ServeHTTP(w, r)
			return
		}

		// For CONNECT, open a tunnel between the client and the target.
		server, err := net.Dial("tcp", "127.0.0.1:"+targetPort)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer func() { _ = server.Close() }()

		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer func() { _ = client.Close() }()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(client, server) }() // ends when both connections are closed
		_, _ = io.Copy(server, client)
	}))
}
