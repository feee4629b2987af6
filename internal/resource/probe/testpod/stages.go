package testpod

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// stage is a phase of a test Pod's start. The stages are in order.
type stage int

const (
	awaitingControllers stage = iota
	awaitingKubelet
	creatingSandbox
	creatingContainer
	ended // the Pod runs, or has failed for good
)

// stageOf returns the stage of a Pod that does not run for the given reason.
func stageOf(state condition.Condition, hasSandbox bool) stage {
	switch {
	case state.Is(condition.NotProcessed):
		return awaitingControllers
	case state.Is(condition.NotStarted):
		return awaitingKubelet
	case state.Is(condition.Starting) && hasSandbox:
		return creatingContainer
	case state.Is(condition.Starting):
		return creatingSandbox
	}
	return ended
}

func hasSandbox(pod *corev1.Pod) bool {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReadyToStartContainers {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// awaitStages calls observe until the start has ended, or has not reached a later stage for startTime. A slow host thus
// gets more time than a stuck one. No start counts as stuck within patience. observe also returns a message about the
// stage, which is reported as progress.
func awaitStages(ctx context.Context, env *resource.Env, patience time.Duration,
	observe func(context.Context) (stage, string, error)) error {
	patientUntil := time.Now().Add(patience)
	for reached := awaitingControllers; reached != ended; {
		before := reached
		limit := max(startTime, time.Until(patientUntil))
		_, err := resource.Poll(ctx, env, pollEvery, limit, func(ctx context.Context) (string, error) {
			current, message, err := observe(ctx)
			if err != nil {
				return "", err
			}
			if current > reached {
				reached = current
				return "", nil
			}
			return message, nil
		})
		if stuck := reached == before; stuck || err != nil {
			return err
		}
	}
	return nil
}
