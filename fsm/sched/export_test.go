package sched

// MakeWithAllLoaded is Make without its shortcut for full machines.
func MakeWithAllLoaded(in Input) Plan { return newSurvey(in).makePlan() }
