package saves

import (
	"cmp"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// content is what an extension reveals about a file.
type content int

const (
	anything content = iota
	objects          // serialized data of any kind
	arrays           // a model or a dataset
	tensors          // the format of a training framework
)

// extensions lists the formats in which programs save checkpoints.
var extensions = map[string]content{
	".pt": tensors, ".pth": tensors, ".pyth": tensors, ".th": tensors, ".ckpt": tensors, ".safetensors": tensors,
	".pt.tar": tensors, ".pth.tar": tensors, ".ckpt.tar": tensors, ".distcp": tensors,
	".keras": tensors, ".weights": tensors, ".weights.h5": tensors, ".msgpack": tensors, ".pdparams": tensors,
	".bin": arrays, ".h5": arrays, ".hdf5": arrays,
	".pkl": objects, ".pickle": objects, ".joblib": objects, ".npz": objects, ".tar": objects,
}

// splitExt removes the longest of the extensions from the lowercase base name of a file.
func splitExt(name string) (stem string, holds content) {
	base := strings.ToLower(path.Base(name))
	for i, c := range base {
		if c == '.' && extensions[base[i:]] != anything {
			return base[:i], extensions[base[i:]]
		}
	}
	return base, anything
}

// grade is how likely a program resumes from a file, judging by its name.
type grade int

const (
	unrelated grade = iota
	doubtful        // such as features.npz or epoch.txt
	export          // a checkpoint from which programs rarely resume, such as best.pt
	note            // text, such as state.json
	weights         // such as model_5.pt
	fullState       // such as last.pt, optimizer.pt or checkpoint-500/model.safetensors
)

// gradeOf classifies a file. Stopping a run after it has written predictions or its best weights
// would lose work, so those rank below everything that a program resumes from.
func gradeOf(name string) grade {
	if IsMedia(name) || IsStream(name) || isSource(name) || runs.IsBackup(name) {
		return unrelated
	}
	dir, base := path.Split(name)
	parent := path.Base(dir)
	text := IsText(base)
	_, holds := splitExt(base)
	explicit := mentions(base, "checkpoint", "ckpt") && !text
	data := !explicit && mentions(base, "pred", "feat", "embed", "logit", "sample", "cache", "config", "args", "metric", "result")
	resumes := mentions(base, "last", "latest", "checkpoint", "ckpt", "resume", "snapshot", "state", "optim") || saveDir(name) != ""
	stored := mentions(parent, "checkpoint", "ckpt")
	model := holds == tensors || stored || mentions(base, "model", "weights")
	counted := mentions(base, "epoch", "step", "iter", "best")
	switch {
	case data, mentions(base, "best", "final", "pretrained"):
	case strings.HasPrefix(base, "."), hasExt(base, ".tmp", ".part", ".csv"):
	case text && (resumes || stored):
		return note
	case text:
	case resumes:
		return fullState
	case mentions(parent, "best", "final", "pretrained", "pred", "feat", "embed"), isCached(dir):
	case model:
		return weights
	}
	isBinary := !text && !data
	mayBeModel := model || resumes || (counted && holds != anything)
	switch {
	case holds == tensors, isBinary && mayBeModel:
		return export
	case holds != anything, resumes, counted:
		return doubtful
	}
	return unrelated
}

// IsCheckpoint reports whether a file is named like a checkpoint or a binary part of one.
func IsCheckpoint(name string) bool {
	g := gradeOf(name)
	return g == export || g >= weights
}

// MayResume reports whether a file is named like something that a program resumes from.
func MayResume(name string) bool { return gradeOf(name) >= note }

// IsFullState reports whether a file is named like the whole state of a training, such as last.pt.
func IsFullState(name string) bool { return gradeOf(name) == fullState }

// MayHoldProgress is the widest test, for decisions that would discard work if they overlooked a
// checkpoint.
func MayHoldProgress(name string) bool { return gradeOf(name) != unrelated }

// Model returns the lowercase base name of a file without the extension of a checkpoint, and
// reports whether models are loaded from such files.
func Model(name string) (stem string, ok bool) {
	stem, holds := splitExt(name)
	return stem, holds >= arrays && stem != "training_args" && !runs.IsBackup(name)
}

// IsBest reports whether a file, or its directory, is named like the best checkpoint of a run.
func IsBest(name string) bool {
	dir := path.Dir(name)
	return IsCheckpoint(name) && (mentions(path.Base(name), "best") || (IsModelDir(dir) && mentions(path.Base(dir), "best")))
}

// ResumeRank orders files by how likely a program resumes from them, judging by their names. It is
// 0 for a file that is no checkpoint.
func ResumeRank(name string) int {
	if g := gradeOf(name); g > export || (g == export && IsBest(name)) {
		return int(g)
	}
	return 0
}

// WholeSave returns the directory of the save that contains a file, or else the file's own name.
func WholeSave(name string) string { return cmp.Or(saveDir(name), name) }
