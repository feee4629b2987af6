package agent

import (
	"testing"
	"time"
)

func TestClockOffset(t *testing.T) {
	now := time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC)
	const s = time.Second
	for name, c := range map[string]struct {
		machine       time.Time // the host's clock in its reply
		took, byClock time.Duration
		least, most   time.Duration // range of the true offset
	}{
		"instant reply":                 {now, 0, 0, 0, 0},
		"behind":                        {now.Add(-5 * s), s / 2, s / 2, -5 * s, -9 * s / 2},
		"ahead":                         {now.Add(5 * s), s / 2, s / 2, 5 * s, 11 * s / 2},
		"clock read first, slow reply":  {now.Add(-6 * s), 6 * s, 6 * s, -6 * s, 0},
		"slow request, clock read last": {now, 6 * s, 6 * s, 0, 6 * s},
		"local clock set forward by 10 s during the reply": {now.Add(-10 * s), s, 11 * s, -10 * s, 0},
		"local clock set back by 10 s during the reply":    {now.Add(10 * s), s, -9 * s, 0, 10 * s},
	} {
		offset, uncertain := clockOffset(c.machine, now, c.took, c.byClock)
		if offset-uncertain/2 > c.least || offset+uncertain/2 < c.most {
			t.Errorf("%s: the offset range is %s to %s; want it to include %s to %s", name, offset-uncertain/2,
				offset+uncertain/2, c.least, c.most)
		}
		if c.took == c.byClock && uncertain > c.took {
			t.Errorf("%s: the uncertainty %s exceeds the round trip", name, uncertain)
		}
	}
}
