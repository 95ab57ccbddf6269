package sched

// MakeWithoutShortcuts is Make with all machines loaded and all waiting experiments visited.
func MakeWithoutShortcuts(in Input) Plan {
	p := newSurvey(in).newPass()
	p.watch = map[uint64]bool{0: true} // a pass that watches skips nothing
	return p.makePlan()
}
