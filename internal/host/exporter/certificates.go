package exporter

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// readCertificates describes one certificate per file. In a file with several CAs, that is the first to expire.
func readCertificates(ctx context.Context, env *resource.Env) ([]gauge, error) {
	found, err := credential.CertificatesReport{}.Look(ctx, env)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, errors.New(credential.PKIDir + " contains no certificate")
	}

	var problems []error
	byPath := map[string]credential.CertificateFound{}
	for _, c := range found {
		earlier, listed := byPath[c.Path]
		switch {
		case c.Problem != "":
			problems = append(problems, fmt.Errorf("%s: %s", c.Path, c.Problem))
		case !listed || c.Until.Before(earlier.Until):
			byPath[c.Path] = c
		}
	}

	var gauges []gauge
	for path, c := range byPath {
		labels := prometheus.Labels{"path": path, "ca": strconv.FormatBool(c.CA)}
		gauges = append(gauges,
			timestamp("certificate_expiration", "When the certificate expires.", c.Until).with(labels),
			duration("certificate_lifetime", "The whole validity period of the certificate.",
				c.Until.Sub(c.From)).with(labels))
	}
	return gauges, errors.Join(problems...)
}

func readRenewal(_ context.Context, env *resource.Env) ([]gauge, error) {
	result, err := renewal.ReadResult(env)
	if err != nil {
		return nil, err
	}
	return []gauge{
		flag("renewal_failed", "Whether the last run of certificate renewal failed.", result.Failed),
		timestamp("renewal_last_success",
			"When certificate renewal last ran without an error, even if nothing was due; 0 if never.",
			result.LastSuccess),
	}, nil
}
