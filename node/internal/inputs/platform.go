package inputs

import (
	"context"
	"os/exec"
	"regexp"
	"time"
)

// Glibc returns the version of the machine's glibc, such as "2.35", or "" if it has none. The
// machine's own tools are asked, because this binary may be linked statically.
func Glibc(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	// Absolute paths, because a conda environment on the PATH may bring its own tools.
	for _, argv := range [][]string{{"/usr/bin/getconf", "GNU_LIBC_VERSION"}, {"/usr/bin/ldd", "--version"}, {"getconf", "GNU_LIBC_VERSION"}} {
		out, _ := exec.CommandContext(ctx, argv[0], argv[1:]...).Output() // a failure prints no version
		if version := parseGlibc(string(out)); version != "" {
			return version
		}
	}
	return ""
}

func parseGlibc(out string) string {
	if m := regexp.MustCompile(`\A(?:glibc|ldd \(.*\)) (\d+\.\d+)`).FindStringSubmatch(out); m != nil {
		return m[1]
	}
	return ""
}
