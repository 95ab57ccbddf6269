package voters

import (
	"cmp"
	"maps"
	"slices"
)

// RoomLabel is the machine label that groups machines which lose power or network together, such as
// a room, a rack or a power strip.
const RoomLabel = "room"

// perRoom counts, for each room, the voters that are alive and will stay. Machines without a room
// label do not share a room.
func perRoom(all []Standing) map[string]int {
	votes := map[string]int{}
	for _, s := range all {
		if s.stands() && s.Alive && s.Room != "" {
			votes[s.Room]++
		}
	}
	return votes
}

// spread sorts non-voters in promotion order, each time picking one from the room with the fewest
// voters. Ties go to the machine that has been stable longest, so that a flapping machine is chosen
// last.
func spread(all, standby []Standing) []Standing {
	votes := perRoom(all)
	left := slices.Clone(standby)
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
		line = append(line, s)
		left = slices.Delete(left, next, next+1)
	}
	return line
}

// relocation moves a vote out of a room that holds a majority of the voters, if that reduces the
// largest share.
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
