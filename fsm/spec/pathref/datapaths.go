package pathref

import (
	"path"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// PathMention is an absolute path in the text of a submission.
type PathMention struct {
	// Path is clean. It begins with a slash, or with ~/ for the home directory. Of a pattern or a
	// template it is the directory that precedes the variable part.
	Path string
	// Key is the text that precedes the path, such as a flag.
	Key string
}

// Output reports whether the program probably writes to the path.
func (m PathMention) Output() bool { return IsOutput(m.Key) }

// IsOutput reports whether a path that follows the text before is probably written to.
func IsOutput(before string) bool {
	before = before[max(0, len(before)-maxContext):]
	return outputFollows().MatchString(before) || writtenFollows().MatchString(before)
}

// writtenFollows extends outputFollows by places that a run may also read, but that are not data.
var writtenFollows = lazyregexp.New(`(?i)(\bmkdir( -p)?|\bmakedirs\(|(^|[^a-z])(ckpts?|checkpoints?|cache|tmp|temp|exp|experiments?|runs?|logging|tensorboard|tb|wandb|export|dst|dump)` +
	`([-_.]?(dir|path|folder|root))?|default[-_]root[-_]dir|(^|[^a-z])project)[\s=:"']*$`)

// AbsolutePaths returns the absolute paths in text, which before precedes. A path that is the whole
// text, is quoted or ends a line may contain spaces, so it is returned in both readings.
func AbsolutePaths(before, text string) []PathMention {
	var all []PathMention
	for i := 0; i < len(text); i++ {
		if i > 0 && !strings.Contains(endsPath, text[i-1:i]) {
			continue
		}
		prefix, rest := pathStart(text[i:min(len(text), i+maxPathBytes)])
		if prefix == "" {
			continue
		}
		key := text[max(0, i-maxContext):i]
		if i < maxContext {
			key = before + key
		}
		short := rest[:strings.IndexAny(rest+"\n", endsPath)]
		long := strings.TrimRight(rest[:strings.IndexAny(rest+"\n", "\r\n\"'#")], " \t")
		for j, name := range []string{short, long} {
			if j > 0 && len(long) <= len(short) {
				break
			}
			if k := strings.IndexAny(name, "$*?{%"); k >= 0 {
				name = name[:max(0, strings.LastIndexByte(name[:k], '/'))]
			}
			name = path.Clean("/" + name)
			if name != "/" {
				all = append(all, PathMention{strings.TrimSuffix(prefix, "/") + name, key})
			}
		}
		i += len(short)
	}
	return all
}

// InWords is AbsolutePaths for the arguments of a command.
func InWords(words []string) (all []PathMention) {
	before := ""
	for _, word := range words {
		all = append(all, AbsolutePaths(before, word)...)
		before = word[max(0, len(word)-maxContext):] + " "
	}
	return all
}

// pathStart splits an absolute path into "/" or "~/" and the rest. The prefix is "" for other text,
// including the // of a URL.
func pathStart(text string) (prefix, rest string) {
	for _, home := range []string{"~/", "$HOME/", "${HOME}/"} {
		if rest, ok := strings.CutPrefix(text, home); ok {
			return "~/", rest
		}
	}
	if rest, ok := strings.CutPrefix(text, "/"); ok && !strings.HasPrefix(rest, "/") {
		return "/", rest
	}
	return "", text
}

// WithoutComments returns a script or config without the lines that begin with #.
func WithoutComments(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimLeft(line, " \t"), "#") {
			b.WriteString(line)
		}
	}
	return b.String()
}

// ReplaceDirectory replaces the absolute directory from with to wherever a path in text begins with
// it.
func ReplaceDirectory(text, from, to string) string {
	var b strings.Builder
	for at, done := 0, 0; ; {
		i := strings.Index(text[at:], from)
		if i < 0 {
			return b.String() + text[done:]
		}
		i += at
		at = i + len(from)
		if (i == 0 || strings.Contains(endsPath, text[i-1:i])) && (at == len(text) || strings.Contains(endsPath+"/", text[at:at+1])) {
			b.WriteString(text[done:i] + to)
			done = at
		}
	}
}

// Result reports whether the program probably writes its results to the path.
func (m PathMention) Result() bool {
	return resultsFollow().MatchString(m.Key[max(0, len(m.Key)-maxContext):])
}

var resultsFollow = lazyregexp.New(`(?i)(^|[^a-z])(outf?|outputs?|project|(out|outputs?|save|logs?|logging|results?|work|exp|run|ckpts?|checkpoints?)[-_.]?(dir|folder|root)|` +
	`(out|outputs?|save)[-_.]?(path|to)|default[-_]root[-_]dir)[\s=:"']+$`)
