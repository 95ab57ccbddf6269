package environment

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// condaRoots returns the directories in which conda may be installed.
func condaRoots(env map[string]string) []string {
	var places []string
	if exe := env["CONDA_EXE"]; exe != "" {
		places = append(places, filepath.Dir(filepath.Dir(exe)))
	}
	for _, root := range []string{"miniconda3", "anaconda3", "miniforge3", "mambaforge", ".conda"} {
		places = append(places, filepath.Join(env["HOME"], root))
	}
	return append(places, "/opt/conda")
}

// offerConda lets a job's scripts call "conda activate", as the user's terminal does. That command
// is a shell function, so bash gets one that loads the real function at its first call.
// copied is the conda installation among the job's snapshots, or "".
func offerConda(env map[string]string, copied string) {
	places := condaRoots(env)
	if prefix := env["CONDA_PREFIX"]; prefix != "" {
		places = append([]string{prefix, filepath.Dir(filepath.Dir(prefix)), creatorOf(prefix)}, places...)
	}
	for _, root := range append([]string{copied}, places...) {
		if _, err := os.Stat(filepath.Join(root, "etc/profile.d/conda.sh")); (err != nil && root != copied) || !filepath.IsAbs(root) {
			continue
		}
		env["CONDA_EXE"] = filepath.Join(root, "bin/conda")
		if bin := filepath.Join(root, "condabin"); !slices.Contains(filepath.SplitList(env["PATH"]), bin) {
			env["PATH"] += string(filepath.ListSeparator) + bin
		}
		env["BASH_FUNC_conda%%"] = `() { unset -f conda; . "${CONDA_EXE%/bin/conda}/etc/profile.d/conda.sh" && conda "$@"; }`
		break
	}
	if exe := hook.FindProgram(cmp.Or(env["MAMBA_EXE"], "micromamba"), env["PATH"], "/"); filepath.Base(exe) == "micromamba" {
		env["MAMBA_EXE"] = exe
		env["BASH_FUNC_micromamba%%"] = `() { unset -f micromamba; case ${1-} in activate | deactivate) eval "$("$MAMBA_EXE" shell hook -s bash)" ;; esac; micromamba "$@"; }`
	}
}

// creatorOf returns the conda installation that created an environment, or "" if it is unknown.
func creatorOf(prefix string) string {
	start, _ := fsutil.ReadHead(filepath.Join(prefix, "conda-meta/history"), 0, 4096) // a partial read may have the line
	_, command, _ := strings.Cut(string(start), "# cmd: ")
	program, _, _ := strings.Cut(command, " ")
	if !filepath.IsAbs(program) {
		return ""
	}
	return filepath.Dir(filepath.Dir(program))
}
