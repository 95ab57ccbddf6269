// Package present turns the replicated state into the answers of the API: an experiment with its attempts as people read them, lists that
// are searched and sorted, and comparisons. It reads nothing but one view of the state and the time, so that an answer is consistent in itself.
//
//	p := present.New(state.View())
//	shown := p.Experiment(e)
package present
