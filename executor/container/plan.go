// Package container runs a job's command in an Apptainer, Podman or Docker container.
//
// The node chooses a runtime with [Find] and records a [Plan]. The supervisor then starts [Launch]
// as the job's main process, under the job's account. It pulls and inspects the image, and replaces
// itself with the runtime. After the job has ended, however it ended, [Plan.Remove] deletes what
// the runtime left behind, and [Plan.Fault] tells a failure of the machine from one of the program.
package container

import "strings"

// Kind identifies a container runtime. It is also the name of its program.
type Kind string

// Values of Kind.
const (
	Apptainer   Kind = "apptainer"
	Singularity Kind = "singularity"
	Podman      Kind = "podman"
	Docker      Kind = "docker"
)

// isApptainer reports whether the runtime has Apptainer's command line.
func (k Kind) isApptainer() bool { return k == Apptainer || k == Singularity }

// variable returns the name of one of Apptainer's own variables, such as APPTAINER_TMPDIR.
func (k Kind) variable(suffix string) string { return strings.ToUpper(string(k)) + suffix }

// Runtime is a container runtime that is installed on this machine.
type Runtime struct {
	Kind    Kind   `json:"kind"`
	Program string `json:"program"` // absolute path
}

// Plan describes the container of one attempt. The job's own environment and directory are those of
// the runtime, not of the container.
type Plan struct {
	Runtime Runtime `json:"runtime"`
	Image   string  `json:"image"`
	// Name is unique among the containers of the machine.
	Name string `json:"name"`
	// Dir is the working directory in the container.
	Dir string `json:"dir"`
	// Shell means that cvlab chose bash for the command, so sh may replace it.
	Shell    bool     `json:"shell,omitempty"`
	Terminal bool     `json:"terminal,omitempty"`
	GPUs     []string `json:"gpus,omitempty"` // UUIDs
	// Mounts are always mounted. Launch adds the machine's data directories.
	Mounts []Mount `json:"mounts,omitempty"`
	// Silent lists the mounts that do not respond. Launch must not access them.
	Silent []string `json:"silent,omitempty"`
	// Inherit and Override name the variables of the runtime that the container receives. With
	// Apptainer, only those in Override replace the image's. Passing names keeps the values out of
	// process listings.
	Inherit  []string `json:"inherit,omitempty"`
	Override []string `json:"override,omitempty"`
	// Set holds the variables that would disturb the runtime itself, such as XDG_DATA_HOME.
	Set map[string]string `json:"set,omitempty"`
	// Search holds the search paths, such as PATH, that extend the image's.
	Search map[string]SearchPath `json:"search,omitempty"`
	// Launcher is a copy of cvlab for an account that may not execute the supervisor's own file.
	Launcher string `json:"launcher,omitempty"`
	// Command is the path of the cvlab command in the container, or "" if it has none.
	Command string `json:"command,omitempty"`
	// CPUShares and Memory are the CPU weight and the memory limit in bytes, or 0. The supervisor
	// sets them, so they are not in the attempt's record.
	CPUShares uint64 `json:"cpu_shares,omitempty"`
	Memory    int64  `json:"memory,omitempty"`
}

// Mount makes a host path visible in the container.
type Mount struct {
	Source   string `json:"source"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitempty"`
	// Cover means that Source holds only the mount points of the mounts below Target.
	Cover bool `json:"cover,omitempty"`

	follows bool // what the host mounts below Source later must appear too
}

// SearchPath holds the directories to put around those of the image.
type SearchPath struct {
	Before []string `json:"before,omitempty"`
	After  []string `json:"after,omitempty"`
}

// NeedsApptainer reports whether an image is a file, directory or URL, which only Apptainer runs.
func NeedsApptainer(image string) bool {
	return strings.HasSuffix(image, ".sif") || strings.HasPrefix(image, "/") || strings.HasPrefix(image, "./") || strings.Contains(image, "://")
}

// UsesAMD reports whether the GPUs with these UUIDs are AMD's.
func UsesAMD(gpus []string) bool { return len(gpus) > 0 && strings.HasPrefix(gpus[0], "AMD-") }

// IsRuntimeProcess reports whether a process with this name belongs to a runtime, rather than to
// the program in the container. Such processes forward signals or serve the container's files.
func IsRuntimeProcess(name string) bool {
	switch name {
	case "podman", "conmon", "crun", "runc", "catatonit", "docker", "docker-init", "exe",
		"apptainer", "singularity", "starter", "starter-suid",
		"fuse-overlayfs", "fuse2fs", "squashfuse", "squashfuse_ll", "gocryptfs":
		return true
	}
	return false
}
