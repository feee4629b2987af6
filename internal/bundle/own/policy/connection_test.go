package policy

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestOutagesAreReportedAndEndSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const downtime = 5 * time.Minute
		start := time.Now()
		var c connection
		client := c.wrap(transport(func(*http.Request) (*http.Response, error) {
			if time.Since(start) < downtime {
				return nil, errors.New("connection refused")
			}
			return &http.Response{StatusCode: http.StatusOK}, nil
		}))
		go func() { _, _ = client.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)) }()

		for _, step := range []struct {
			at    time.Duration
			fails bool
		}{{outageTime / 2, false}, {2 * outageTime, true}, {downtime + 3*reconnectTime, false}} {
			time.Sleep(time.Until(start.Add(step.at))) // synctest's clock
			if err := c.failure(); (err != nil) != step.fails {
				t.Errorf("after %s, failure() = %v; want an error: %t", step.at, err, step.fails)
			}
		}
	})
}
