package outcome

import (
	"slices"
	"strings"
)

var (
	// outputExists matches the complaints of Python, shells and training frameworks about output
	// that is already there.
	outputExists = pattern(`(?i)FileExistsError|\bFile exists\b|\bEEXIST\b|already (?:exists?|present|there|contains)|\bexists? already\b|` +
		`(?:dir(?:ectory)?|folder|path|output|_dir)\b.*\b(?:not empty|non-?empty|(?:must|should) (?:be empty|not exist))|` +
		`\bexists\b.*\b(?:overwrit|not empty|abort|exiting|refus|remove|delete|--force)|\b(?:dir(?:ectory)?|folder)\b.* exists\W*$|` +
		`refus\w+ to overwrite|(?:would|will not|won't|cannot|can't) overwrite|--overwrite|assert not .*\b(?:exists|isdir|is_dir|listdir)\b|이미 (?:존재|있)|파일이 있습니다`)
	// otherConflict matches complaints about things that a clean directory does not remove.
	otherConflict = pattern(`(?i)warning|(?:not|n't) exist\w*\b.*\b(?:resume|checkpoint)|\b(?:key|attribute|module|table|column|parameter|regist\w+|address|port)\b[^/]*already|already exists in\b`)
	// absolutePath matches a quoted absolute path.
	absolutePath = pattern(`['"‘(](/[^'"’)]+)`)
	// advice matches a line that follows such a complaint.
	advice = pattern(`(?i)--force|overwrit|remove|delete|choose|another|different|abort|exiting|refus|skipping`)
)

// RefusesOutput reports whether a program's last words are that its output already exists. Earlier
// lines do not count, since frameworks warn of existing directories whenever they resume.
func RefusesOutput(tail []byte, failed bool) bool {
	lines := slices.DeleteFunc(shownLines(tail), func(line string) bool {
		return empty().MatchString(strings.TrimSpace(line)) && !outputExists().MatchString(line)
	})
	if len(lines) == 0 {
		return false
	}
	if cause := causeOf(exceptions(lines)); cause != "" {
		switch {
		case cause == "AssertionError": // only the failed statement explains it
			i := slices.Index(lines, cause)
			return failed && i > 0 && refuses(lines[i-1])
		case strings.HasPrefix(cause, "EOFError"): // nobody answered the question whether to overwrite
			return failed && slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "Traceback") && refuses(line) })
		}
		return failed && refuses(cause)
	}
	for i, line := range slices.Backward(lines[max(0, len(lines)-3):]) {
		advises := advice().MatchString(line)
		if refuses(line) {
			return failed || advises || i < min(len(lines), 3)-1
		}
		if !advises {
			break
		}
	}
	return false
}

// refuses reports whether a line complains about existing output that may be in a run directory.
func refuses(line string) bool {
	if path := absolutePath().FindString(line); path != "" && !strings.Contains(path, "/runs/") {
		return false
	}
	return outputExists().MatchString(line) && !otherConflict().MatchString(line)
}
