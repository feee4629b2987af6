package policy

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// reconnectTime is the shortest delay between attempts to reach the API server. The longest is twice as long.
	reconnectTime = time.Second
	// The enforcer becomes unready after requests have failed for outageTime, which exceeds an API server's restart.
	outageTime = 30 * time.Second
)

// connection follows the results of the requests to the API server. Informers hide failures, and keep their old
// objects.
type connection struct {
	// outage is nil if the latest request has succeeded.
	outage atomic.Pointer[outage]
}

type outage struct {
	since time.Time
	cause error
}

// failure returns an error if requests have failed for some time.
func (c *connection) failure() error {
	if o := c.outage.Load(); o != nil && time.Since(o.since) > outageTime {
		return fmt.Errorf("requests to the API server fail since %s: %w", o.since.Format(time.RFC3339), o.cause)
	}
	return nil
}

func (c *connection) record(cause error) {
	if cause == nil {
		c.outage.Store(nil)
		return
	}
	since := time.Now()
	if earlier := c.outage.Load(); earlier != nil {
		since = earlier.since
	}
	c.outage.Store(&outage{since: since, cause: cause})
}

// wrap returns a transport that repeats a request until a server answers; all requests only read. Informers would wait
// for up to a minute after an outage, and new Pods would stay blocked for that long.
func (c *connection) wrap(next http.RoundTripper) http.RoundTripper {
	return transport(func(request *http.Request) (*http.Response, error) {
		for {
			response, err := next.RoundTrip(request)
			if err == nil {
				c.record(refusalIn(response))
				return response, nil
			}
			if request.Context().Err() != nil { // the watch is no longer needed
				return nil, err
			}

			c.record(err)
			select {
			case <-request.Context().Done():
				return nil, err
			case <-time.After(wait.Jitter(reconnectTime, 1)):
			}
		}
	})
}

// refusalIn returns an error if a response refuses a request. Status 410 only asks the informer to list again.
func refusalIn(response *http.Response) error {
	if response.StatusCode < http.StatusBadRequest || response.StatusCode == http.StatusGone {
		return nil
	}
	return errors.New(response.Status)
}

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) { return t(request) }
