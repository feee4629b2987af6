package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// trust returns a Trust that accepts only the signers of the host's own cluster.
func (h Host) trust() (Trust, error) {
	key, err := h.clusterKey()
	if err != nil {
		return Trust{}, err
	}
	return key.Trust().Merge(Trust{Signing: h.Signing}), nil
}

// selectable returns the cluster's backups in s that may be chosen automatically, without a user naming them. It
// omits those of retired signers, whose metadata a thief could date so that it suppresses uploads and tests.
func (h Host) selectable(ctx context.Context, s Store) ([]Info, error) {
	if h.clusterID() == "" { // no backup would match, which looks like a cluster that has none yet
		return nil, fmt.Errorf("cannot tell which backups belong to this cluster: %s is missing or unreadable; copy "+
			"it from another host of the cluster", h.IdentityFile)
	}

	trust, err := h.trust()
	if err != nil {
		return nil, err
	}
	all, err := s.List(ctx)
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(h.ownBackups(all), func(i Info) bool {
		verdict := trust.Verify(i)
		if verdict == Invalid {
			h.say("Warning: skipping backup %s, which has no valid signature from this cluster", i.Name)
		}
		return verdict == Retired || !trust.Selectable(verdict)
	}), nil
}

// noteTest records the result of a test in a backup's metadata. Only metadata with a valid signature is signed again:
// signing any other would make a forged revision or digest trusted. The metadata of a retired signer stays unchanged,
// because that key signs nothing new.
func (h Host) noteTest(ctx context.Context, store Store, info Info, test Test) error {
	key, err := h.clusterKey()
	if err != nil {
		return err
	}
	verdict := key.Trust().Verify(info)
	if verdict == Retired {
		return nil
	}

	// JSON replaces invalid UTF-8, which would break the signature.
	test.Failed = strings.ToValidUTF8(test.Failed, "?")
	info.Test = &test
	if verdict == Verified {
		info, err = key.signing.Sign(info)
		if err != nil {
			return err
		}
	}
	return store.Note(ctx, info)
}
