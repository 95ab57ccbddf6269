// Package sshconfig defines the SSH host names of experiments, and maintains cvlab's section of a
// user's OpenSSH configuration.
package sshconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// These lines delimit the section. Users' files contain them, so they must never change.
const (
	beginMark = "# BEGIN cvlab"
	endMark   = "# END cvlab"
)

// Section returns the configuration that makes ssh reach experiments and the named hosts by running
// proxy with the host name as its last argument. goos is the operating system of that ssh.
func Section(goos string, proxy, named []string) (string, error) {
	var words []string
	for _, word := range proxy {
		if strings.ContainsFunc(word, unicode.IsControl) || (goos == "windows" && strings.Contains(word, `"`)) {
			return "", fmt.Errorf("cannot write %q in an SSH configuration: use a path without control characters or quotes", word)
		}
		words = append(words, strings.ReplaceAll(quote(goos, word), "%", "%%"))
	}
	// Only names that start with a digit match, so that a machine such as gpu1.cvlab stays
	// reachable.
	var patterns []string
	for digit := 1; digit <= 9; digit++ {
		patterns = append(patterns, fmt.Sprint(digit, "*", Suffix))
	}
	if goos != "windows" {
		// Before OpenSSH 9.6, a quote in a host name would end the quoting of %h.
		patterns = append(patterns, `"!*'*"`)
	}
	var b strings.Builder
	b.WriteString(beginMark + "\n# Written by cvlab ssh-config. To override an option, set it above this section.\n")
	// The named hosts come first and alone, so that editors list them.
	for _, hosts := range append(named[:len(named):len(named)], strings.Join(patterns, " ")) {
		fmt.Fprintf(&b, "Host %s\n    ProxyCommand %s %s\n%s", hosts, strings.Join(words, " "), quote(goos, "%h"), options)
	}
	// Options at the top of the user's file must keep applying to every host.
	b.WriteString("Host *\n" + endMark + "\n")
	return b.String(), nil
}

// options apply to each host. Each attempt has a new host key, and the proxy has already
// authenticated the cluster. The timeout includes the wait in the queue.
const options = `    HostName %h
    User cvlab
    StrictHostKeyChecking no
    UserKnownHostsFile /dev/null
    LogLevel ERROR
    ConnectTimeout 86400
    ServerAliveInterval 30
    ForwardAgent no
    ForwardX11 no
`

var plainWord = regexp.MustCompile(`^[\w./:,@+-]+$`)

// quote quotes a word for the user's shell, or on Windows for CreateProcess.
func quote(goos, word string) string {
	switch {
	case plainWord.MatchString(word):
		return word
	case goos == "windows":
		trailing := word[len(strings.TrimRight(word, `\`)):] // would escape the closing quote
		return `"` + word + trailing + `"`
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Update replaces cvlab's section of the file at path, and reports whether the file changed. An
// empty section removes it. The file keeps all its other bytes and its mode, and stays a symbolic
// link if it is one.
func Update(path, section string) (changed bool, err error) {
	mode := fs.FileMode(0o600)
	old := []byte(nil)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return false, err
		}
		info, err := os.Stat(path)
		if err != nil {
			return false, err
		}
		if !info.Mode().IsRegular() {
			return false, fmt.Errorf("%s is not a regular file", path)
		}
		mode = info.Mode().Perm()
		if old, err = os.ReadFile(path); err != nil {
			return false, err
		}
	}
	text, err := replace(string(old), section)
	switch {
	case err != nil:
		return false, fmt.Errorf("%s %w", path, err)
	case text == string(old):
		return false, nil
	case mode&0o200 == 0:
		return false, fmt.Errorf("%s is read-only", path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return false, err
	}
	if err := atomicfile.WriteCached(path, []byte(text), mode); err != nil {
		return false, err
	}
	return true, nil
}

// replace returns text with section in place of the existing one. A new section goes first, because
// ssh uses the first value that it finds for an option.
func replace(text, section string) (string, error) {
	if strings.ContainsRune(text, 0) {
		return "", errors.New("is not UTF-8 text; save it as UTF-8")
	}
	const bom = "\uFEFF" // written by Windows editors
	body := strings.TrimPrefix(text, bom)
	head := text[:len(text)-len(body)]
	if strings.Contains(body, "\r\n") {
		section = strings.ReplaceAll(section, "\n", "\r\n")
	}
	var begins, ends []int
	offset := 0
	for line := range strings.Lines(body) {
		switch strings.TrimSpace(line) {
		case beginMark:
			begins = append(begins, offset)
		case endMark:
			ends = append(ends, offset+len(line))
		}
		offset += len(line)
	}
	switch {
	case len(begins) == 0 && len(ends) == 0:
		return head + section + body, nil
	case len(begins) == 1 && len(ends) == 1 && begins[0] < ends[0]:
		return head + body[:begins[0]] + section + body[ends[0]:], nil
	}
	return "", fmt.Errorf("does not have exactly one %q line followed by one %q line; delete what is left of that section", beginMark, endMark)
}
