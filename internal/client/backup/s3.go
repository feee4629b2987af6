package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path"
	"slices"
	"strings"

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
	// AccessKey and SecretKey are the S3 credentials. Temporary credentials also have a SessionToken.
	AccessKey    string `json:"accessKey"`
	SecretKey    string `json:"secretKey"`
	SessionToken string `json:"sessionToken,omitempty"`
	// InstanceRole takes the credentials from this machine's EC2 instance metadata service instead.
	InstanceRole bool `json:"instanceRole,omitempty"`
	// Proxy is the URL of the HTTP proxy for this store, and may contain a password. If it is empty, HTTPS_PROXY and
	// the related environment variables apply on the workstation. On hosts, they apply only from the user's drop-in.
	Proxy string `json:"proxy,omitempty"`

	network network
}

// parallelReads is the number of metadata objects that are read concurrently.
const parallelReads = 8

func (s S3) key(name, end string) string { return path.Join(s.Prefix, name+end) }

// List returns the metadata of every backup in the store.
func (s S3) List(ctx context.Context) (all []Info, err error) {
	err = s.withClient(ctx, func(c *s3Client) error {
		names, err := c.list(ctx)
		if err != nil {
			return err
		}

		names = slices.DeleteFunc(names, func(name string) bool { return !IsInfo(name) })
		infos := make([]Info, len(names))
		readers, ctx := errgroup.WithContext(ctx)
		readers.SetLimit(parallelReads)
		for i, name := range names {
			name = strings.TrimSuffix(name, InfoSuffix)
			readers.Go(func() error {
				content, err := c.read(ctx, s.key(name, InfoSuffix))
				if hasCode(err, "NoSuchKey") || errors.Is(err, errResponseTooLarge) {
					return nil // deleted since it was listed, or an unrelated object
				}
				infos[i], _ = ParseInfo(name, content)
				return err
			})
		}

		if err := readers.Wait(); err != nil {
			return err
		}
		// An object that was skipped, or is not valid metadata, left a zero Info.
		all = slices.DeleteFunc(infos, func(i Info) bool { return i.Format == 0 })
		return nil
	})
	return all, err
}

// Put uploads the file, in parts if it is large. It writes the metadata only after the store has confirmed the object.
func (s S3) Put(ctx context.Context, info Info, from *os.File) error {
	return s.withClient(ctx, func(c *s3Client) error {
		err := c.upload(ctx, s.key(info.Name, backupSuffix), io.NewSectionReader(from, 0, info.Size))
		if err == nil {
			err = c.writeInfo(ctx, info)
		}
		if err != nil {
			// A failed request may still have taken effect. Metadata without its object would count as a backup in
			// pruning, and an object without metadata would never be pruned.
			cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
			defer cancel()
			_ = c.deleteBackup(cleanupCtx, info.Name)
		}
		return err
	})
}

// Open returns a stream of the named backup.
func (s S3) Open(ctx context.Context, name string) (body io.ReadCloser, err error) {
	err = s.withClient(ctx, func(c *s3Client) error {
		return retry(ctx, func() (err error) {
			body, err = c.open(ctx, s.key(name, backupSuffix))
			return err
		})
	})
	return body, err
}

// Note rewrites the metadata of a backup.
func (s S3) Note(ctx context.Context, i Info) error {
	return s.withClient(ctx, func(c *s3Client) error { return c.writeInfo(ctx, i) })
}

// Delete removes a backup. It removes the metadata first, so that a partly deleted backup is never listed.
func (s S3) Delete(ctx context.Context, name string) error {
	return s.withClient(ctx, func(c *s3Client) error { return c.deleteBackup(ctx, name) })
}

func (c *s3Client) writeInfo(ctx context.Context, i Info) error {
	content, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		return err
	}
	return c.put(ctx, c.store.key(i.Name, InfoSuffix), sectionOf(content))
}

func (c *s3Client) deleteBackup(ctx context.Context, name string) error {
	for _, end := range []string{InfoSuffix, backupSuffix} {
		if err := c.delete(ctx, c.store.key(name, end)); err != nil {
			return err
		}
	}
	return nil
}

func sectionOf(content []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
}
