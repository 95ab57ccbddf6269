package hook

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// VisibleDevices is the variable that restricts the GPUs a CUDA or ROCm program may use. HipDevices
// is ROCm's own variable, which takes precedence. AssignedDevices repeats VisibleDevices for the
// Python hooks, which correct a program that overwrites it.
const (
	VisibleDevices  = "CUDA_VISIBLE_DEVICES"
	HipDevices      = "HIP_VISIBLE_DEVICES"
	AssignedDevices = "CVLAB_VISIBLE_DEVICES"
)

// CodeRootVariable holds the root of a run's copy of the code. CVLAB_CODE_DIR holds the directory
// in it from which the run was submitted.
const CodeRootVariable = "CVLAB_CODE_ROOT"

// EnvMap converts a list of NAME=value strings to a map.
func EnvMap(list []string) map[string]string {
	env := make(map[string]string, len(list))
	for _, kv := range list {
		k, v, _ := strings.Cut(kv, "=")
		env[k] = v
	}
	return env
}

// EnvList converts an environment to a list of NAME=value strings.
func EnvList(env map[string]string) []string {
	list := make([]string, 0, len(env))
	for k, v := range env {
		list = append(list, k+"="+v)
	}
	slices.Sort(list)
	return list
}

// FindProgram returns the path that a job would execute for a program name, or "" if there is none.
func FindProgram(name, path, dir string) string {
	places := filepath.SplitList(path)
	if strings.Contains(name, "/") { // a path, resolved relative to dir
		places = []string{dir}
	}
	for _, at := range places {
		full := name
		if !filepath.IsAbs(full) {
			full = filepath.Join(at, name)
		}
		if !filepath.IsAbs(full) {
			full = filepath.Join(dir, full)
		}
		if info, err := os.Stat(full); err == nil && !info.IsDir() && info.Mode()&0o111 != 0 {
			return full
		}
	}
	return ""
}

// IsShellName reports whether a shell can assign to a variable.
func IsShellName(name string) bool {
	const digits, letters = "0123456789", "_ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	return name != "" && strings.Trim(name, digits+letters) == "" && strings.IndexAny(name, digits) != 0
}
