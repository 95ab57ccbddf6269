package replicasync

import "slices"

// conclusion is the result of comparing this replica with those of the voters.
type conclusion int

const (
	// undecided means that too few digests are known for a quorum, and none of them differs.
	undecided conclusion = iota
	// agrees means that a quorum of the voters has this replica's digest.
	agrees
	// outvoted means that a quorum of the voters has a different digest.
	outvoted
	// disputed means that digests differ and no quorum determines which one is right.
	disputed
)

// judge compares a replica's digest with the voters' known digests, which are keyed by node ID and
// include the replica's own if it is a voter. A quorum is a majority of all voters, not only of
// those that responded. If the replica is outvoted, judge also returns the members of that
// majority.
func judge(own string, digests map[string]string, voters int) (v conclusion, majority []string) {
	holders := map[string][]string{}
	for id, digest := range digests {
		holders[digest] = append(holders[digest], id)
	}
	if len(holders[own]) > voters/2 {
		return agrees, nil
	}
	delete(holders, own)
	for _, ids := range holders {
		// A two-node cluster has one voter, and one against one is not decisive.
		if len(ids) > voters/2 && len(ids) > 1 {
			slices.Sort(ids)
			return outvoted, ids
		}
	}
	if len(holders) > 0 {
		return disputed, nil
	}
	return undecided, nil
}
