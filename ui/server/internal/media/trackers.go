package media

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// Experiment trackers name files by fixed rules, so their steps need not be guessed.
var (
	// KEY_STEP_ID.png, where ID is a checksum or a position in a list.
	wandbName = regexp.MustCompile(`^(.+)_(\d{1,15})_(?:[0-9a-f]{20}|(\d{1,3}))(\.mask)?\.\w+$`)
	wandbDir  = regexp.MustCompile(`(^|/)files/media/(images|videos|audio|html)(/|$)`)
	// KEY%step%STEP%timestamp%TIME%UUID.png. Some versions separate with +.
	mlflowName = regexp.MustCompile(`^(.+)[%+]step[%+](\d{1,15})[%+]timestamp[%+]\d+[%+][0-9a-z-]{36}([%+]compressed)?\.\w+$`)
	// runDir matches the directories that W&B and MLflow name anew for each run.
	runDir = regexp.MustCompile(`(^|/)(?:(?:offline-)?run-\d{8}_\d{6}-[^/]+/(files)|\d+/[0-9a-f]{32}/(artifacts))(/|$)`)
)

// trackerName returns the step and sample of a file that W&B or MLflow has named.
func trackerName(file string) (step float64, sample string, ok bool) {
	dir, base := path.Split(file)
	var m []string
	switch {
	case strings.Contains(dir, "files/media/") && wandbDir.MatchString(dir):
		m = wandbName.FindStringSubmatch(base)
		if m != nil {
			sample = m[1] + m[4]
			if i, _ := strconv.Atoi(m[3]); i > 0 {
				sample = nth(sample, i)
			}
		}
	case strings.Contains(base, "timestamp"):
		m = mlflowName.FindStringSubmatch(base)
		if m != nil {
			sample = strings.NewReplacer("#", "/", "~", "/").Replace(m[1])
		}
	}
	if m == nil {
		return 0, "", false
	}
	step, _ = strconv.ParseFloat(m[2], 64) // validated by the pattern
	return step, sample, true
}

// nth names the sample at a zero-based position in a list.
func nth(sample string, i int) string {
	return strings.TrimSpace(sample + " (" + strconv.Itoa(i+1) + ")")
}

// isThumbnail reports whether a file is the small copy that MLflow saves beside a logged image.
func isThumbnail(file string) bool {
	return strings.HasSuffix(file, "compressed.webp") && mlflowName.MatchString(path.Base(file))
}

// stableDir removes a tracker's run name from a directory, so that a series has the same ID in all
// attempts and experiments.
func stableDir(dir string) string { return runDir.ReplaceAllString(dir, "$1$2$3$4") }

// session is the part of a series that one run of a tracker wrote.
type session struct {
	dir   string
	began time.Time
	files []api.MediaFile
}

// merge combines the sessions of a series, and returns the directory of the newest. A session that
// continues a sample replaces the steps that it repeats. One that starts over, such as the next
// fold of a cross-validation, replaces nothing.
func merge(sessions []*session) (dir string, files []api.MediaFile) {
	if len(sessions) == 1 {
		return sessions[0].dir, sessions[0].files
	}
	slices.SortFunc(sessions, func(a, b *session) int {
		return cmp.Or(b.began.Compare(a.began), strings.Compare(b.files[0].Path, a.files[0].Path))
	})
	next := map[string]float64{} // first step of each sample in the following session
	for _, s := range sessions {
		first := map[string]float64{}
		for _, f := range s.files {
			if step, seen := first[f.Sample]; !seen || f.Step < step {
				first[f.Sample] = f.Step
			}
		}
		for _, f := range s.files {
			if from, has := next[f.Sample]; !has || from <= first[f.Sample] || f.Step < from {
				files = append(files, f)
			}
		}
		maps.Copy(next, first)
	}
	return sessions[0].dir, files
}
