package backup

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

// partSize is the size in bytes of one part of a multipart upload. S3 allows 10,000 parts, so backups are limited to
// 640 GB.
const partSize = 64 << 20

// upload stores an object of any size, and fails unless the store then reports that size.
//
// It does not use minio.Client.PutObject, which holds a whole part in memory to compute its MD5 digest.
func (c *s3Client) upload(ctx context.Context, key string, content *io.SectionReader) error {
	put := c.put
	if content.Size() > partSize {
		put = c.putParts
	}
	if err := put(ctx, key, content); err != nil {
		return err
	}

	var object minio.ObjectInfo
	if err := retry(ctx, func() (err error) {
		object, err = c.api.StatObject(ctx, c.store.Bucket, key, minio.StatObjectOptions{})
		return err
	}); err != nil {
		return fmt.Errorf("the store did not confirm the upload of %s, so older backups are kept: %w", key, err)
	}
	if object.Size != content.Size() {
		return fmt.Errorf("it reports %d bytes instead of %d for the upload of %s, so older backups are kept",
			object.Size, content.Size(), key)
	}
	return nil
}

// put stores an object with a single request.
func (c *s3Client) put(ctx context.Context, key string, content *io.SectionReader) error {
	return sendWithDigests(ctx, content, func(body io.Reader, d digests) error {
		_, err := c.api.PutObject(ctx, c.store.Bucket, key, body, content.Size(), d.md5, d.sha256,
			minio.PutObjectOptions{DisableContentSha256: true})
		return err
	})
}

// putParts stores an object with a multipart upload.
func (c *s3Client) putParts(ctx context.Context, key string, content *io.SectionReader) (err error) {
	bucket := c.store.Bucket
	var uploadID string
	if err := retry(ctx, func() (err error) {
		uploadID, err = c.api.NewMultipartUpload(ctx, bucket, key, minio.PutObjectOptions{})
		return err
	}); err != nil {
		return err
	}

	defer func() {
		if err == nil {
			return
		}
		// Abort the upload, because its parts would use storage without appearing in listings.
		cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		_ = retry(cleanupCtx, func() error { return c.api.AbortMultipartUpload(cleanupCtx, bucket, key, uploadID) })
	}()

	// DisableContentSha256 does not drop the digest. It only turns off the chunked encoding, which some stores lack.
	var parts []minio.CompletePart
	for offset := int64(0); offset < content.Size(); offset += partSize {
		part := io.NewSectionReader(content, offset, min(partSize, content.Size()-offset))
		number := len(parts) + 1
		if err := sendWithDigests(ctx, part, func(body io.Reader, d digests) error {
			uploaded, err := c.api.PutObjectPart(ctx, bucket, key, uploadID, number, body, part.Size(),
				minio.PutObjectPartOptions{Md5Base64: d.md5, Sha256Hex: d.sha256, DisableContentSha256: true})
			if err == nil {
				parts = append(parts, minio.CompletePart{PartNumber: number, ETag: uploaded.ETag})
			}
			return err
		}); err != nil {
			return err
		}
	}

	// The store sends status 200 at once, then whitespace to keep the connection alive, then the result or an error.
	err = retry(ctx, func() error {
		_, err := c.api.CompleteMultipartUpload(ctx, bucket, key, uploadID, parts, minio.PutObjectOptions{})
		return err
	})
	switch {
	case hasCode(err, "NoSuchUpload"):
		// An earlier attempt whose response was lost may have completed the upload. The caller checks the object.
		return nil
	case err != nil:
		return fmt.Errorf("the store did not confirm the multipart upload of %s, so older backups are kept: %w",
			key, err)
	}
	return nil
}

// digests holds the digests of a request body. Buckets with Object Lock require Content-MD5, and the signature covers
// the SHA-256 digest. With DisableContentSha256, minio-go signs this digest instead of using the chunked encoding that
// some stores lack.
type digests struct{ md5, sha256 string }

// sendWithDigests computes the digests of content, and retries send with a new reader for each attempt.
func sendWithDigests(ctx context.Context, content *io.SectionReader, send func(io.Reader, digests) error) error {
	reader := func() io.Reader { return io.NewSectionReader(content, 0, content.Size()) }
	md5Sum := md5.New()
	sha256Sum := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(md5Sum, sha256Sum), reader(), content.Size()); err != nil {
		return fmt.Errorf("reading the file to upload: %w", err)
	}
	d := digests{base64.StdEncoding.EncodeToString(md5Sum.Sum(nil)), hex.EncodeToString(sha256Sum.Sum(nil))}
	return retry(ctx, func() error { return send(reader(), d) })
}
