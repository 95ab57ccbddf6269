package term

import (
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
)

// currentWords maps the words of piped output to those of the manual. Earlier pairs take precedence.
var currentWords = sync.OnceValue(func() *strings.Replacer {
	return strings.NewReplacer(
		"cvlab cluster", "cvlab machine list", "cvlab media", "cvlab files",
		"token create --user", "user invite", "Kept the node's", "Kept the",
		// Here a node is the daemon, not its machine.
		"The node is running", "cvlab is running", "running node", "running cvlab process",
		"restart the node", "restart cvlab", "stop the node", "stop cvlab",
		"the node and", "cvlab and", "the node of", "cvlab on", "its node", "cvlab",
		"node     ", "machine  ", // a padded label
		"node", "machine", "NODE", "MACHINE", "DEVICES", "WHERE", "unreachable", "offline",
		"running experiment", "active run", "Running experiment", "Active run",
		"Experiments keep running", "Runs continue", "experiments keep running", "runs continue",
		"a running experiment", "an active run", "experiments are running", "runs are active",
		"experiments still run", "runs still start",
		"experiment", "run", "Experiment", "Run", "EXPERIMENT", "RUN",
	)
})

// Reword adapts text for standard output. Scripts rely on the words of piped output and JSON, so
// only a terminal gets "run" for "experiment" and "machine" for "node". Pass a format or a label,
// never a name that a user chose.
func (ios *IO) Reword(text string) string {
	if ios.Wording() == message.Stable {
		return text
	}
	return currentWords().Replace(text)
}

// Reword applies IO.Reword to the header. Other methods still take the original column names.
func (t *Table) Reword() *Table {
	ios := IO{Stdout: t.To}
	for i, name := range t.header {
		t.rows[0][i].text = ios.Reword(name)
	}
	return t
}
