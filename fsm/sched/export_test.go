package sched

// MakeWithoutShortcuts is like Make, but loads all machines and visits all pending experiments.
func MakeWithoutShortcuts(in Input) Plan {
	p := newSurvey(in).newPass()
	p.watch = map[uint64]bool{0: true} // a pass with a watch list skips nothing
	return p.makePlan()
}
