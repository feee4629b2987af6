package renewal

import (
	"errors"
	"testing"
	"time"
)

func TestFailedRunKeepsTheLastSuccess(t *testing.T) {
	h := newHost(t)
	env := h.Env(nil)
	h.write(ResultPath, "{")
	record := func(at time.Duration, outcome error) Result {
		h.SetClock(at)
		check(t, RecordResult(env, outcome))
		result, err := ReadResult(env)
		check(t, err)
		return result
	}

	refused := errors.New("refused")
	if got := record(0, refused); got != (Result{Failed: true}) {
		t.Errorf("after a failure, the damaged record has become %+v", got)
	}
	passed := record(day, nil)
	if passed.Failed || passed.LastSuccess.IsZero() {
		t.Errorf("after a success, the record is %+v", passed)
	}
	if got := record(2*day, refused); !got.Failed || !got.LastSuccess.Equal(passed.LastSuccess) {
		t.Errorf("after another failure, the record is %+v; want the success at %s", got, passed.LastSuccess)
	}
}
