package cli

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
)

// runAction is the entry in the history for a command that changes the cluster without applying a cluster file. It is
// stored before the first change, so that a killed command leaves a record, and again with its result.
type runAction struct {
	// begin creates the entry. It is nil unless the command has declared an action that has not begun.
	begin func() history.Action
	// begun is the entry from then until its result is stored, and nil otherwise.
	begun *history.Action
	// beginErr is the error from storing the unfinished entry.
	beginErr error
}

// declareAction states what the command is about to do. The history gets the action only once the command changes
// something, so a command that is declined, refused or has nothing to do leaves no entry.
func (s *clusterSession) declareAction(c *cobra.Command, kind history.Kind, description string) {
	s.action.begin = func() history.Action { return s.newAction(c, kind, description) }
}

// beginAction stores the declared action as unfinished, once. The engine calls it before it runs steps.
func (s *clusterSession) beginAction(ctx context.Context) {
	if s.action.begin == nil {
		return
	}
	action := s.action.begin()
	s.action = runAction{begun: &action, beginErr: s.RecordAction(ctx, action)}
}

// endAction stores the result of the action, if it has begun.
func (s *clusterSession) endAction(ctx context.Context, result history.Result) {
	action := s.action.begun
	if action == nil {
		return
	}
	s.action.begun = nil

	action.Result = result
	if err := s.RecordAction(ctx, *action); s.action.beginErr != nil {
		s.warnIfUnrecorded(err)
	}
}

// actionResult returns the result of an action that has returned err. An action can also fail without an error, for
// example on one of its hosts; complete is then false.
func actionResult(ctx context.Context, complete bool, err error) history.Result {
	switch {
	case complete && err == nil:
		return history.Succeeded
	case ctx.Err() != nil, errors.Is(err, engine.ErrInterrupted):
		return history.Interrupted
	}
	return history.Failed
}

// describeCommand returns a user's command as it is typed in a shell. It removes secrets before it adds quotes, which
// would keep the filter from recognizing them.
func describeCommand(c *cobra.Command, args ...string) string {
	needsNoQuotes := regexp.MustCompile(`^[\w@%+=:,./-]+$`)
	var words []string
	for i, arg := range args {
		if i > 0 && takesSecret(filterOf(c), args[i-1]) {
			words = append(words, redact.Removed)
			continue
		}

		word, _ := filterOf(c).Strict(arg)
		word = removeQuotedSecrets(filterOf(c), word)
		if !needsNoQuotes.MatchString(arg) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// removeQuotedSecrets removes the quoted values of flags such as --password from a shell script.
func removeQuotedSecrets(filter *redact.Filter, script string) string {
	flagAndValue := regexp.MustCompile(`(-[\w-]+)\s+(?:'[^']*'|"(?:[^"\\]|\\.)*")`)
	return flagAndValue.ReplaceAllStringFunc(script, func(match string) string {
		flag := flagAndValue.FindStringSubmatch(match)[1]
		if takesSecret(filter, flag) {
			return flag + " " + redact.Removed
		}
		return match
	})
}

// takesSecret reports whether an argument is a flag such as --password. The filter alone would miss a value of that
// flag that is short or has spaces.
func takesSecret(filter *redact.Filter, arg string) bool {
	const sample = " sample-value"
	filtered, _ := filter.Strict(arg + sample)
	return !strings.HasSuffix(filtered, sample)
}
