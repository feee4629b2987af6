package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// S3 is a Store in an S3-compatible object store, including the credentials for it.
type S3 struct {
	// Called is the name of the store in the cluster file.
	Called string `json:"name"`
	// Endpoint is the URL of the service, or empty for AWS.
	Endpoint string `json:"endpoint,omitempty"`
	Region   string `json:"region"`
	Bucket   string `json:"bucket"`
	// Prefix is prepended to all object keys, like a directory.
	Prefix string `json:"prefix,omitempty"`
	// VirtualHost puts the bucket name in the host name, as AWS expects, instead of in the path.
	VirtualHost bool `json:"virtualHost,omitempty"`
	// CAs holds PEM certificates that are trusted in addition to the system CAs.
	CAs []byte `json:"authorities,omitempty"`
	// AccessKey and SecretKey are the S3 credentials.
	AccessKey string `json:"accessKey"`
	SecretKey string `json:"secretKey"`
}

const (
	// partSize is the size in bytes of one part of a multipart upload. S3 allows 10,000 parts, so backups are limited
	// to 640 GB.
	partSize = 64 << 20
	// parallelReads is the number of metadata objects that are read concurrently.
	parallelReads = 8
)

func (s S3) key(name, end string) string { return path.Join(s.Prefix, name+end) }

// List returns the metadata of every backup in the store.
func (s S3) List(ctx context.Context) ([]Info, error) {
	c, err := s.connect()
	if err != nil {
		return nil, err
	}
	defer c.CloseIdleConnections()
	names, err := s.names(ctx, c)
	if err != nil {
		return nil, err
	}
	found := make([]Info, len(names))
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(parallelReads)
	for i, name := range names {
		reading.Go(func() error {
			content, err := s.call(ctx, c, request{method: http.MethodGet, key: s.key(name, InfoSuffix)})
			if refused, is := errors.AsType[*s3Error](err); is && refused.Code == "NoSuchKey" {
				return nil // deleted since it was listed
			}
			if info, ok := ParseInfo(name, content); ok {
				found[i] = info
			}
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return nil, err
	}
	var all []Info
	for _, i := range found {
		if i.Format > 0 {
			all = append(all, i)
		}
	}
	return all, nil
}

// names returns the names of all backups that have a metadata object.
func (s S3) names(ctx context.Context, c *http.Client) ([]string, error) {
	prefix := ""
	if s.Prefix != "" {
		prefix = path.Clean(s.Prefix) + "/"
	}
	var names []string
	for next := ""; ; {
		query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {"/"}}
		if next != "" {
			query.Set("continuation-token", next)
		}
		content, err := s.call(ctx, c, request{method: http.MethodGet, query: query})
		if err != nil {
			return nil, err
		}
		var page struct {
			Contents              []struct{ Key string }
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := xml.Unmarshal(content, &page); err != nil {
			return nil, s.explain(err)
		}
		for _, o := range page.Contents {
			if name := strings.TrimPrefix(o.Key, prefix); IsInfo(name) {
				names = append(names, strings.TrimSuffix(name, InfoSuffix))
			}
		}
		if next = page.NextContinuationToken; !page.IsTruncated || next == "" {
			return names, nil
		}
	}
}

// Put uploads the file, in parts if it is large. It writes the metadata only after the store has confirmed the object.
func (s S3) Put(ctx context.Context, i Info, from *os.File) error {
	c, err := s.connect()
	if err != nil {
		return err
	}
	defer c.CloseIdleConnections()
	key := s.key(i.Name, backupSuffix)
	if i.Size <= partSize {
		_, err = s.call(ctx, c, request{method: http.MethodPut, key: key, body: io.NewSectionReader(from, 0, i.Size)})
	} else {
		err = s.putParts(ctx, c, key, from, i.Size)
	}
	if err == nil {
		err = s.confirm(ctx, c, key, i.Size)
	}
	if err == nil {
		err = s.Note(ctx, i)
	}
	if err != nil {
		// A failed request may still have taken effect. Metadata without its object would count as a backup in pruning,
		// and an object without metadata would never be pruned.
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		_ = s.Delete(limited, i.Name)
	}
	return err
}

// part is an uploaded part of a multipart upload.
type part struct {
	PartNumber int
	ETag       string
}

func (s S3) putParts(ctx context.Context, c *http.Client, key string, from io.ReaderAt, size int64) (err error) {
	content, err := s.call(ctx, c, request{method: http.MethodPost, key: key, query: url.Values{"uploads": {""}}})
	if err != nil {
		return err
	}
	var begun struct{ UploadId string }
	if err := xml.Unmarshal(content, &begun); err != nil {
		return s.explain(err)
	}
	defer func() {
		if err == nil {
			return
		}
		// Abort the upload, because its parts would use storage without appearing in listings.
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_, _ = s.call(limited, c, request{method: http.MethodDelete, key: key,
			query: url.Values{"uploadId": {begun.UploadId}}})
	}()
	var whole struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []part
	}
	for at := int64(0); at < size; at += partSize {
		number := len(whole.Part) + 1
		sent, err := s.send(ctx, c, request{method: http.MethodPut, key: key,
			query: url.Values{"uploadId": {begun.UploadId}, "partNumber": {strconv.Itoa(number)}},
			body:  io.NewSectionReader(from, at, min(partSize, size-at))})
		if err != nil {
			return err
		}
		_ = sent.Body.Close()
		whole.Part = append(whole.Part, part{number, sent.Header.Get("ETag")})
	}
	list, err := xml.Marshal(whole)
	if err != nil {
		return err
	}
	_, err = s.call(ctx, c, request{method: http.MethodPost, key: key, query: url.Values{"uploadId": {begun.UploadId}},
		body: bytes.NewReader(list)})
	return err
}

// Open returns a stream of the named backup.
func (s S3) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c, err := s.connect()
	if err != nil {
		return nil, err
	}
	answer, err := s.send(ctx, c, request{method: http.MethodGet, key: s.key(name, backupSuffix)})
	if err != nil {
		return nil, err
	}
	return answer.Body, nil
}

// Note rewrites the metadata of a backup.
func (s S3) Note(ctx context.Context, i Info) error {
	content, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		return err
	}
	return s.once(ctx, request{method: http.MethodPut, key: s.key(i.Name, InfoSuffix), body: bytes.NewReader(content)})
}

// Delete removes a backup. It removes the metadata first, so that a partly deleted backup is never listed.
func (s S3) Delete(ctx context.Context, name string) error {
	for _, end := range []string{InfoSuffix, backupSuffix} {
		if err := s.once(ctx, request{method: http.MethodDelete, key: s.key(name, end)}); err != nil {
			return err
		}
	}
	return nil
}

// once sends a single request with a new client and discards the response.
func (s S3) once(ctx context.Context, r request) error {
	c, err := s.connect()
	if err != nil {
		return err
	}
	defer c.CloseIdleConnections()
	_, err = s.call(ctx, c, r)
	return err
}
