// Package present converts the replicated state into API responses: experiments with their attempts
// in user-readable form, searched and sorted lists, and comparisons. It reads only one view of the
// state and the current time, so each response is internally consistent.
//
//	p := present.New(state.View())
//	shown := p.Experiment(e)
package present
