package pull

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// maxRetryAfter is the longest wait that a server can ask for. If it asks for more, the pull fails at once.
const maxRetryAfter = 2 * time.Minute

// retryAfterError is an unsuccessful response that says how long to wait before the next request.
type retryAfterError struct {
	status statusError
	wait   time.Duration
}

func (e retryAfterError) Error() string {
	return fmt.Sprintf("%s (the server asks to retry after %s)", e.status, e.wait)
}

func (e retryAfterError) Unwrap() error { return e.status }

// responseError returns the error for an unsuccessful response that was received at the time now.
func responseError(r *http.Response, now time.Time) error {
	if wait := retryAfter(r.Header.Get("Retry-After"), now); wait > 0 {
		return retryAfterError{statusError(r.StatusCode), wait}
	}
	return statusError(r.StatusCode)
}

// retryAfter parses a Retry-After header, which holds seconds or a date. It returns 0 if the header is invalid or the
// date has passed.
func retryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(header); err == nil {
		return max(0, date.Sub(now).Round(time.Second))
	}
	return 0
}
