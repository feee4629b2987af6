package etcd

import (
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// The etcd errors that callers need to distinguish.
var (
	// ErrNotInSync means that a learner is too far behind the leader. It may not have started yet.
	ErrNotInSync = errors.New("the learner is not in sync with the leader")
	// ErrNotLearner means that the member to promote is already a voter.
	ErrNotLearner = errors.New("the member is not a learner")
	// ErrNotFound means that no member has the ID.
	ErrNotFound = errors.New("member not found")
	// ErrTooManyLearners means that the limit of one learner (--max-learners) is reached.
	ErrTooManyLearners = errors.New("too many learners")
	// ErrExists means that a member already has the peer URL.
	ErrExists = errors.New("a member with that peer URL already exists")
	// ErrUnhealthy means that too few members for a membership change have started, or have been connected to the
	// queried member for the last 5 seconds (HealthInterval).
	ErrUnhealthy = errors.New("too few members are healthy")
	// ErrNotLeader means that another member is the leader.
	ErrNotLeader = errors.New("the member is not the leader")
	// errNoLeader and errLeaderChanged mean that an election is in progress or has just finished. errNoLeader also
	// occurs without quorum.
	errNoLeader      = errors.New("no leader")
	errLeaderChanged = errors.New("leader changed")
	// errDenied means that authentication is enabled and the user lacks a permission.
	errDenied = errors.New("permission denied")
	// errCompacted means that the requested revision was compacted.
	errCompacted = errors.New("the revision has been compacted")
	// errNoWrites means that etcd rejects writes because it is full or corrupt.
	errNoWrites = errors.New("etcd rejects writes")
)

// translateError converts a gRPC error from etcd to this package's error for it, so that callers can use errors.Is.
// The gRPC status codes alone do not distinguish these errors. Any other error keeps only its message.
func translateError(err error) error {
	switch rpctypes.Error(err) {
	case rpctypes.ErrMemberLearnerNotReady:
		return ErrNotInSync
	case rpctypes.ErrMemberNotLearner:
		return ErrNotLearner
	case rpctypes.ErrMemberNotFound:
		return ErrNotFound
	case rpctypes.ErrTooManyLearners:
		return ErrTooManyLearners
	case rpctypes.ErrPeerURLExist, rpctypes.ErrMemberExist:
		// etcd derives a new member's ID from its peer URLs and the current second, so a duplicate ID also means
		// duplicate URLs.
		return ErrExists
	case rpctypes.ErrMemberNotEnoughStarted, rpctypes.ErrUnhealthy:
		return fmt.Errorf("%w: %s", ErrUnhealthy, errorText(err))
	case rpctypes.ErrNotLeader:
		return ErrNotLeader
	case rpctypes.ErrNoLeader:
		return errNoLeader
	case rpctypes.ErrLeaderChanged:
		return errLeaderChanged
	case rpctypes.ErrCompacted:
		return errCompacted
	case rpctypes.ErrNoSpace, rpctypes.ErrCorrupt:
		return fmt.Errorf("%w: %s", errNoWrites, errorText(err))
	case rpctypes.ErrPermissionDenied:
		return errDenied
	}
	return errors.New(errorText(err))
}
