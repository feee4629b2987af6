// Package exporter serves Prometheus metrics about the work that a host does unattended, and about unfinished runs. It
// reads the host's files on every scrape and changes nothing. The metrics proxy exposes it to Prometheus.
package exporter

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kubewright/kubewright/internal/resource"
)

// Subject names a group of metrics. Unit files on hosts contain these names, so they must not change.
type Subject string

// The subjects. Only control plane nodes have the records for Rollout and Reboot.
const (
	Backups Subject = "backups"
	// NoBackups replaces Backups if they are disabled, so that alerts can tell that from missing metrics.
	NoBackups    Subject = "no-backups"
	Certificates Subject = "certificates"
	Renewal      Subject = "renewal"
	Rollout      Subject = "rollout"
	Reboot       Subject = "reboot"
)

// A reader returns the metrics of a subject. With an error, it still returns the metrics that it knows, and omits the
// others.
type reader func(context.Context, *resource.Env) ([]gauge, error)

func readers() map[Subject]reader {
	return map[Subject]reader{
		Backups: readBackups, NoBackups: readNoBackups, Certificates: readCertificates, Renewal: readRenewal,
		Rollout: readRollout, Reboot: readReboot, Installed: newInstalledReader(),
	}
}

const (
	// scrapeTimeout is below Prometheus' default of 10 s.
	scrapeTimeout = 8 * time.Second
	// maxScrapes limits concurrent scrapes.
	maxScrapes = 8
)

// Serve answers requests for /metrics and /healthz until ctx is canceled.
func Serve(ctx context.Context, env *resource.Env, listener net.Listener, subjects []Subject) error {
	handler, err := newHandler(ctx, env, subjects)
	if err != nil {
		return errors.Join(err, listener.Close())
	}

	server := &http.Server{Handler: handler, ReadTimeout: scrapeTimeout, WriteTimeout: 2 * scrapeTimeout,
		IdleTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func newHandler(ctx context.Context, env *resource.Env, subjects []Subject) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	for _, subject := range subjects {
		read, known := readers()[subject]
		if !known {
			return nil, fmt.Errorf("unknown metrics subject %q; run \"kubewright apply\" to rewrite the unit", subject)
		}
		c := &collector{subject: subject, log: env.ReportProgress,
			read: func() ([]gauge, error) { return read(ctx, env) }}
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}

	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{Timeout: scrapeTimeout, MaxRequestsInFlight: maxScrapes,
			ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {})
	return mux, nil
}

// gauge is one sample. Its name lacks the prefix "kubewright_".
type gauge struct {
	name, help string
	value      float64
	labels     prometheus.Labels
}

// flag returns a gauge that is 1 if the condition holds, and 0 otherwise.
func flag(name, help string, holds bool) gauge {
	g := gauge{name: name, help: help}
	if holds {
		g.value = 1
	}
	return g
}

// timestamp returns a gauge with a Unix time, which is 0 for the zero time.
func timestamp(name, help string, t time.Time) gauge {
	g := gauge{name: name + "_timestamp_seconds", help: help}
	if !t.IsZero() {
		g.value = float64(t.Unix())
	}
	return g
}

func duration(name, help string, d time.Duration) gauge {
	return gauge{name: name + "_seconds", help: help, value: d.Seconds()}
}

func (g gauge) with(labels prometheus.Labels) gauge {
	g.labels = labels
	return g
}
