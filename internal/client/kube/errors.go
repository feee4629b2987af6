package kube

import (
	"context"
	"errors"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// UnreachableError reports that no API server is ready, so the state of the cluster is unknown.
type UnreachableError struct {
	// Reasons has one entry per server that was tried: "10.0.0.11:6443: connect: connection refused".
	Reasons []string
	// Before is set if one of the servers was ready earlier in the lifetime of the same Pool.
	Before bool
}

func (e *UnreachableError) Error() string {
	if len(e.Reasons) == 0 {
		return "no API server address is known"
	}
	return "no API server is ready: " + strings.Join(e.Reasons, "; ")
}

// status returns the HTTP status code of an API error, or 0 if there was no response.
func status(err error) int {
	if s, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return int(s.ErrStatus.Code)
	}
	return 0
}

// IsNotFound reports whether the object, its namespace or its kind does not exist.
func IsNotFound(err error) bool { return apierrors.IsNotFound(err) }

// IsConflict reports whether the object was modified concurrently.
func IsConflict(err error) bool { return apierrors.IsConflict(err) }

// IsInvalid reports whether the API rejected the request permanently as invalid.
func IsInvalid(err error) bool { return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) }

// BudgetCause returns the API's message about the PodDisruptionBudget that blocked an eviction, or "" if err has
// another cause.
func BudgetCause(err error) string {
	cause, _ := apierrors.StatusCause(err, policyv1.DisruptionBudgetCause)
	return cause.Message
}

// IsTransient reports whether retrying may help: no server responds, the server is temporarily unable to serve the
// request, a list has expired, or a prerequisite does not exist yet.
func IsTransient(err error) bool {
	// A full etcd stays full until its alarm is disarmed.
	if errors.Is(err, context.Canceled) || (err != nil && strings.Contains(err.Error(), "database space exceeded")) {
		return false
	}
	if _, ok := errors.AsType[*UnreachableError](err); ok {
		return true
	}
	code := status(err)
	return code == http.StatusNotFound || code == http.StatusConflict || code == http.StatusGone ||
		code == http.StatusTooManyRequests || code >= http.StatusInternalServerError ||
		apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}

// QuotesObject reports whether the API's message may quote the submitted object, because the server could not parse it
// or rejected it.
func QuotesObject(err error) bool {
	switch status(err) {
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusInternalServerError:
		return true
	}
	return false
}
