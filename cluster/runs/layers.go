package runs

import "strings"

// These begin the names of the directories with what a run has written into its layers. The number
// of an attempt follows.
const (
	DatasetWrites     = "dataset-writes-"
	EnvironmentWrites = "environment-writes-"
)

// LayersFile is the file in a run's directory that tells the next attempt which of its files belong
// into which dataset, and what was deleted there.
const LayersFile = InputsFile + "-layers"

// InDataset reports whether a path of a run stands for one that the job has written in a dataset.
func InDataset(name string) bool { return strings.HasPrefix(name, DatasetWrites) }
