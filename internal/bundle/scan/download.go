package scan

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
)

const (
	// DefaultDatabase is the address of the Go project's database.
	DefaultDatabase = "https://vuln.go.dev"
	archiveName     = "vulndb.zip"
)

// download fetches the database's zip archive and returns its files. The address is that of the archive or of its
// directory. Fetching the whole database keeps the server from learning what is scanned.
func download(ctx context.Context, address string) (fs.FS, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("invalid URL") // the parser's error may quote a password
	}
	if u := request.URL; !strings.HasSuffix(u.Path, ".zip") {
		u.Path = strings.TrimSuffix(u.Path, "/") + "/" + archiveName
	}

	response, err := (&http.Client{Timeout: 5 * time.Minute, CheckRedirect: checkRedirect}).Do(request)
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err // the URL may contain a token
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	archive, err := limited.ReadAll(response.Body, maxDatabase)
	if err != nil {
		return nil, err
	}
	return zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
}

func checkRedirect(next *http.Request, previous []*http.Request) error {
	if len(previous) > 10 || (previous[0].URL.Scheme == "https" && next.URL.Scheme != "https") {
		return errors.New("too many redirects, or a redirect from HTTPS to HTTP")
	}
	return nil
}

var credentials = regexp.MustCompile(`(://)[^/]*@|\?.*`)

// withoutCredentials removes the user, the password and the query from a URL.
func withoutCredentials(address string) string {
	if _, err := url.Parse(address); err != nil {
		return "in --db" // an unescaped password can be anywhere
	}
	return credentials.ReplaceAllString(address, "$1")
}
