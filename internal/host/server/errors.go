package server

import (
	"context"
	"errors"
	"strings"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource"
)

// diskFullFix is appended to errors that are caused by a full disk.
const diskFullFix = `. Free up disk space on the host (see "df -h" and "df -i") and run the command again; it resumes where it stopped`

// diskFull reports whether an error message indicates a full disk. The kernel uses the same error for exhausted inotify
// watches and for values that a cgroup rejects, so these are excluded.
func diskFull(text string) bool {
	text = strings.ToLower(text)
	return (strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error())) &&
		!strings.Contains(text, "inotify") && !strings.Contains(text, "cgroup")
}

// explainError converts an error to a gRPC status; Client.explain does the reverse. It adds the fix for a full disk
// here, because any write can hit one, including writes by external programs that report it only as text.
func explainError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if diskFull(text) {
		text += diskFullFix
	}

	switch {
	case errors.As(err, &resource.BlockedError{}):
		return status.Error(codes.FailedPrecondition, text)
	case errors.As(err, &resource.TransientError{}):
		return status.Error(codes.Aborted, text)
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, text)
	}
	return status.Error(codes.Unknown, text)
}
