package replicasync

import "slices"

// verdict is the result of comparing this replica with those of the voters.
type verdict int

const (
	// undecided: too few digests are known for a majority, and none of them differs.
	undecided verdict = iota
	// agrees: a majority of the voters has this replica's digest.
	agrees
	// outvoted: a majority of the voters has another digest.
	outvoted
	// disputed: digests differ, and no majority says which one is right.
	disputed
)

// judge compares a replica's digest with those that are known of the voters, by node ID and
// including the replica's own if it votes. A majority is one of all voters, not only of those that
// responded. If the replica is outvoted, judge also returns the members of the majority.
func judge(own string, digests map[string]string, voters int) (v verdict, majority []string) {
	holders := map[string][]string{}
	for id, digest := range digests {
		holders[digest] = append(holders[digest], id)
	}
	if len(holders[own]) > voters/2 {
		return agrees, nil
	}
	delete(holders, own)
	for _, ids := range holders {
		// A cluster of two nodes has one voter, and one against one decides nothing.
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
