package exporter

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
)

// readTimeout limits the wait for one subject, so that a scrape has time left to return the others. A backup directory
// on a file server can hang.
const readTimeout = 5 * time.Second

// collector exposes the metrics of one subject, and whether all of them could be read.
type collector struct {
	subject Subject
	read    func() ([]gauge, error)
	log     func(string)

	mu         sync.Mutex
	lastLogged string
	// running is the read in progress, or nil. Scrapes share it, because a read that hangs in the kernel cannot be
	// canceled, and occupies a thread until it returns.
	running *reading
}

// reading is one call of collector.read. Its gauges and err are set once done is closed.
type reading struct {
	deadline time.Time
	done     chan struct{}
	gauges   []gauge
	err      error
}

// Describe sends nothing, because the labels depend on the host's files.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect reads the subject's files.
func (c *collector) Collect(metrics chan<- prometheus.Metric) {
	gauges, err := c.startReading().wait()
	for _, g := range gauges {
		err = errors.Join(err, g.send(metrics))
	}

	success := flag("collector_success", "Whether all files of this subject could be read.", err == nil)
	c.logOnce(errors.Join(err, success.with(prometheus.Labels{"collector": string(c.subject)}).send(metrics)))
}

// startReading returns the read in progress, and starts one if there is none.
func (c *collector) startReading() *reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		return c.running
	}

	r := &reading{deadline: time.Now().Add(readTimeout), done: make(chan struct{})}
	c.running = r
	go func() {
		r.gauges, r.err = c.read()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = nil
		close(r.done)
	}()
	return r
}

// wait returns the result of the read, or an error once its deadline has passed.
func (r *reading) wait() ([]gauge, error) {
	select {
	case <-r.done:
		return r.gauges, r.err
	case <-time.After(time.Until(r.deadline)):
		return nil, fmt.Errorf("reading its files takes over %s; check for a hung disk or file server", readTimeout)
	}
}

// send passes the gauge to Prometheus. It quotes label values that are not valid UTF-8, as a file name can be.
func (g gauge) send(metrics chan<- prometheus.Metric) error {
	labels := prometheus.Labels{}
	for name, value := range g.labels {
		if !utf8.ValidString(value) {
			value = strconv.Quote(value)
		}
		labels[name] = value
	}

	description := prometheus.NewDesc("kubewright_"+g.name, g.help, nil, labels)
	metric, err := prometheus.NewConstMetric(description, prometheus.GaugeValue, g.value)
	if err != nil {
		return err
	}
	metrics <- metric
	return nil
}

// logOnce logs an error, unless the previous scrape had the same one.
func (c *collector) logOnce(err error) {
	message := ""
	if err != nil {
		message = fmt.Sprintf("the metrics of %s are incomplete: %v", c.subject, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if message != "" && message != c.lastLogged {
		c.log(message)
	}
	c.lastLogged = message
}
