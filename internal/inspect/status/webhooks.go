package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

// webhookConfiguration identifies a ValidatingWebhookConfiguration or a MutatingWebhookConfiguration.
type webhookConfiguration struct{ kind, name string }

func configurationOf(w kubehealth.Webhook) webhookConfiguration {
	return webhookConfiguration{w.Kind, w.Configuration}
}

func (c *checker) webhooksWhere(wanted func(kubehealth.Webhook) bool) []kubehealth.Webhook {
	return slices.DeleteFunc(slices.Clone(c.webhooks), func(w kubehealth.Webhook) bool { return !wanted(w) })
}

func isDead(w kubehealth.Webhook) bool { return w.FailsClosed && w.Problem != "" }

// deadWebhooks returns the webhooks that intercept a request, cannot be called, and then reject it.
func (c *checker) deadWebhooks(request kubehealth.Request) []kubehealth.Webhook {
	return c.webhooksWhere(func(w kubehealth.Webhook) bool {
		return isDead(w) && slices.Contains(w.Intercepts, request)
	})
}

// webhooksNamedIn returns the webhooks that a message names. Several configurations can have a webhook of the same
// name; those that cannot be called are then preferred.
func (c *checker) webhooksNamedIn(message string) []kubehealth.Webhook {
	dead := c.webhooksWhere(func(w kubehealth.Webhook) bool { return isDead(w) && w.NamedIn(message) })
	if len(dead) > 0 {
		return dead
	}
	return c.webhooksWhere(func(w kubehealth.Webhook) bool { return w.NamedIn(message) })
}

// webhooksBehind returns the webhooks that caused a rejection. After a timeout, it returns all that may have hung.
func (c *checker) webhooksBehind(r condition.Condition, request kubehealth.Request) []kubehealth.Webhook {
	if r.Reason != condition.NoResponse {
		return c.webhooksNamedIn(r.Message)
	}
	if dead := c.deadWebhooks(request); len(dead) > 0 {
		return dead
	}
	return c.webhooksWhere(func(w kubehealth.Webhook) bool {
		return w.FailsClosed && w.LongTimeout && slices.Contains(w.Intercepts, request)
	})
}

// blame describes the webhooks that may be the cause of a finding. Those that cannot be called then need no finding of
// their own.
func (c *checker) blame(hooks []kubehealth.Webhook) string {
	var texts []string
	for _, w := range hooks {
		text := fmt.Sprintf("webhook %s of %s %s", w.Name, w.Kind, w.Configuration)
		if w.Problem != "" {
			text += " (" + w.Problem + ")"
			c.blamed[configurationOf(w)] = true
		}
		texts = append(texts, text)
	}
	return strings.Join(words.Truncate(texts, maxListed), " or ")
}

// blockedBy returns a condition that names the webhooks, if there are any, as its cause.
func blockedBy(hooks []kubehealth.Webhook, reason condition.Reason, subject, message string) condition.Condition {
	c := condition.New(reason, subject, message)
	for _, w := range hooks {
		c = c.WithPeers(w.Name)
		c.Cause = condition.BlockedByWebhook
	}
	return c
}

// webhookRemedy returns the remedy for webhooks that block requests. Webhooks never intercept the deletion of their own
// configuration.
func webhookRemedy(hooks []kubehealth.Webhook) string {
	var commands []string
	for _, w := range hooks {
		command := fmt.Sprintf("\"kubectl delete %s %s\"", strings.ToLower(w.Kind), w.Configuration)
		if !slices.Contains(commands, command) && len(commands) < maxListed {
			commands = append(commands, command)
		}
	}
	return "Repair the webhook's server, or save its configuration and remove it with " +
		strings.Join(commands, " or ") + "; its checks are off until you restore it"
}

// blockedRequests returns the essential requests that a webhook certainly rejects. It omits those that dry runs test.
func blockedRequests(w kubehealth.Webhook) []string {
	var blocked []string
	for _, r := range w.Intercepts {
		if isDead(w) && !w.Selective && r != kubehealth.CreatePods && r != kubehealth.RenewLeaderLeases {
			blocked = append(blocked, string(r))
		}
	}
	return blocked
}

// addWebhookFindings reports each configuration with a webhook that cannot be called. It is an error if the webhook
// blocks essential requests, and otherwise a warning. c.blame marks a configuration in c.blamed, so each is reported
// only once.
func (c *checker) addWebhookFindings() {
	for _, w := range c.webhooks {
		if blocked := blockedRequests(w); len(blocked) > 0 && !c.blamed[configurationOf(w)] {
			hooks := []kubehealth.Webhook{w}
			message := c.blame(hooks) + " cannot be called, which blocks " + strings.Join(blocked, ", ")
			c.failWith("", blockedBy(hooks, condition.WebhookUnavailable, w.Configuration, message),
				webhookRemedy(hooks))
		}
	}

	// Webhooks that reject requests come first, so that a configuration with both kinds is reported by its worse
	// effect.
	for _, failsClosed := range []bool{true, false} {
		for _, w := range c.webhooks {
			if w.Problem == "" || w.FailsClosed != failsClosed || c.blamed[configurationOf(w)] {
				continue
			}
			effect := "the requests that it intercepts skip it (failurePolicy: Ignore)"
			if w.FailsClosed {
				effect = "the requests that it intercepts are rejected"
			}
			hooks := []kubehealth.Webhook{w}
			message := c.blame(hooks) + " cannot be called, so " + effect
			c.warnWith("", blockedBy(hooks, condition.WebhookUnavailable, w.Configuration, message),
				webhookRemedy(hooks))
		}
	}
}

func (c *checker) addConversionFindings() {
	addEach(c, condition.WebhookUnavailable, "conversion webhooks cannot be called", c.conversions,
		func(w kubehealth.Conversion) {
			c.warn(condition.WebhookUnavailable, "",
				fmt.Sprintf("the conversion webhook of CustomResourceDefinition %s cannot be called: %s. Requests that "+
					"need a conversion fail, which can stop garbage collection and the deletion of namespaces",
					words.Join(w.Definitions, maxListed), w.Problem),
				"Repair or reinstall the operator that serves the webhook. Deleting a CustomResourceDefinition would "+
					"delete all its objects")
		})
}
