package voters

import (
	"cmp"
	"maps"
	"slices"
)

// RoomLabel is the label of a machine that says with which others it loses power or network: a room, a rack, a power strip.
const RoomLabel = "room"

// perRoom counts the voters of each room that answer and are to stay. Machines of which nobody has said where they are share no room.
func perRoom(all []Standing) map[string]int {
	votes := map[string]int{}
	for _, s := range all {
		if s.stands() && s.Alive && s.Room != "" {
			votes[s.Room]++
		}
	}
	return votes
}

// spread orders stand-bys by who is to vote next: each time one of the room with the fewest votes. Of those, the longest steady comes first, so
// that a machine that comes and goes is chosen last.
func spread(all, standby []Standing) []Standing {
	votes, left := perRoom(all), slices.Clone(standby)
	var line []Standing
	for len(left) > 0 {
		next := 0
		for i, s := range left {
			if cmp.Or(cmp.Compare(votes[s.Room], votes[left[next].Room]), cmp.Compare(left[next].Steady, s.Steady)) < 0 {
				next = i
			}
		}
		s := left[next]
		if s.Room != "" {
			votes[s.Room]++
		}
		line, left = append(line, s), slices.Delete(left, next, next+1)
	}
	return line
}

// relocation moves a vote out of a room that has the majority of them, if that makes the largest share smaller.
func relocation(all, standby []Standing, votes int) []Change {
	rooms := perRoom(all)
	for _, room := range slices.Sorted(maps.Keys(rooms)) {
		if votes < 3 || 2*rooms[room] <= votes {
			continue
		}
		to := slices.IndexFunc(standby, func(s Standing) bool { return s.Room != "" && rooms[s.Room]+1 < rooms[room] })
		here := slices.DeleteFunc(slices.Clone(all), func(s Standing) bool { return s.Room != room })
		if from := demotions(here, 1); to >= 0 && len(from) > 0 {
			return []Change{{Promote, standby[to].ID}, from[0]}
		}
	}
	return nil
}
