package prepare

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// launchPy trains on several GPUs what was written for one; it says itself how.
//
//go:embed launch.py
var launchPy []byte

// launchFile is its name in a run directory, where people can read what was done to their run.
const launchFile = "launch.py"

// onEachGPU has a command's Python file started once per GPU. A kit's is shared out among them; one that is asIs does that by
// itself. A command that names no Python file is left as it is, since nobody can know how to start it, and so is one that begins
// with a launcher of its own.
func onEachGPU(argv []string, gpus int, dir string, asIs bool) ([]string, error) {
	script := slices.IndexFunc(argv, func(word string) bool { return strings.HasSuffix(word, ".py") })
	if script < 0 || slices.ContainsFunc(argv[:script], isLauncher) {
		return argv, nil
	}
	path := filepath.Join(dir, launchFile)
	if err := os.WriteFile(path, launchPy, 0o644); err != nil {
		return nil, fmt.Errorf("write the launcher: %w", err)
	}
	words := []string{path}
	if script == 0 { // a program of its own, which may not be executable
		words = []string{"python3", path}
	}
	if asIs {
		words = append(words, "--as-is")
	}
	return slices.Insert(slices.Clone(argv), script, append(words, strconv.Itoa(max(1, gpus)))...), nil
}

// isLauncher says whether a word of a command is a program, or a module of Python, that starts a process for each GPU.
func isLauncher(word string) bool {
	switch filepath.Base(word) {
	case "torchrun", "torch.distributed.run", "torch.distributed.launch", "accelerate", "accelerate.commands.launch", "deepspeed", "horovodrun", "mpirun", "mpiexec":
		return true
	}
	return false
}
