package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"
)

const (
	// probePrefix starts the name of a test object. With its leading dot and without InfoSuffix, no release takes such
	// an object for a backup.
	probePrefix = ".kubewright-check-"
	// probeTime limits a probe, apart from the removal of its test object.
	probeTime = 20 * time.Second
)

// ProbeResult is the result of a probe that could list, write and read.
type ProbeResult struct {
	// Undeleted is the key of the test object if the store refused to delete it, and Refusal is the store's reason.
	Undeleted string `json:"undeleted,omitempty"`
	Refusal   string `json:"refusal,omitempty"`
}

// Probe lists the store, then writes, reads and deletes a small test object, with the requests that backups use. A
// refusal to delete is not an error, because buckets are locked on purpose.
func (s S3) Probe(ctx context.Context) (result ProbeResult, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTime,
		fmt.Errorf("no response within %v: check endpoint and firewalls, or set proxy", probeTime))
	defer cancel()

	err = s.withClient(ctx, func(c *s3Client) error {
		if _, err := c.list(ctx); err != nil {
			return fmt.Errorf("listing objects: %w", timeoutOr(ctx, err))
		}
		const noSuffix = ""
		key := s.key(probePrefix+rand.Text(), noSuffix)
		writeReadErr := c.writeAndRead(ctx, key)

		// Always delete the object, because even a failed write may have taken effect.
		cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
		defer cancel()
		switch deleteErr := c.delete(cleanupCtx, key); {
		case writeReadErr != nil:
			return writeReadErr
		case deleteErr == nil:
			return nil
		case responseIn(deleteErr).StatusCode/100 == 4 && !isTemporary(deleteErr): // the store refuses to delete
			result = ProbeResult{Undeleted: key, Refusal: s.describe(deleteErr)}
			return nil
		default:
			return fmt.Errorf("deleting the test object %s: %w", key, withoutURL(deleteErr))
		}
	})
	return result, err
}

func (c *s3Client) writeAndRead(ctx context.Context, key string) error {
	content := []byte("This test object of \"kubewright check\" can be deleted.\n")
	if err := c.put(ctx, key, sectionOf(content)); err != nil {
		return fmt.Errorf("writing a test object: %w", timeoutOr(ctx, err))
	}
	stored, err := c.read(ctx, key)
	if err != nil {
		return fmt.Errorf("reading the test object: %w", timeoutOr(ctx, err))
	}
	if !bytes.Equal(stored, content) {
		return errors.New("the test object was read back with different content: check endpoint and proxy")
	}
	return nil
}

// timeoutOr returns the cause of ctx's timeout if that ended the request, and otherwise the cause of err.
func timeoutOr(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded) {
		return context.Cause(ctx)
	}
	return withoutURL(err)
}
