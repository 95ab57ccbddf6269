package fsm

// IsFallback reports whether a guessed goal measures the training instead of evaluating the model,
// given the names of the other metrics. A loss or perplexity does unless its split says otherwise.
// apply must not use it.
func IsFallback(metric string, all []string) bool {
	if split := SplitOf(metric, all); split != SplitUnknown {
		return split == SplitTrain
	}
	return kindOfMetric(nameWords(metric)) == metricLoss
}
