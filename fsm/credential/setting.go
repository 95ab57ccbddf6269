package credential

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// setting is a name and its value, as a command or a dump of a config writes them.
type setting struct {
	site
	name     []byte // with the hyphens of a flag
	nameAt   int
	from, to int // of the value
	quoted   bool
	// loose is set if only blanks or the rules of a table separate the two.
	loose bool
}

// value returns as much of the value as is needed to classify it.
func (s setting) value() []byte { return s.text[s.from:min(s.to, s.from+maxBefore)] }

var (
	afterName  = setOf(" \t\r\n\x1b=:,\\\"'")
	valueBytes = allBut(spaceChars + `,;&|"'(){}[]<>`)
	ruleBytes  = setOf(" \t.|│┃")
	listBytes  = setOf(" \t\r\n,")
)

// settingAt parses the setting whose name ends with the mark of a site.
func settingAt(at site) (s setting, ok bool) {
	text := at.text
	end := at.end
	if end < len(text) && text[end]|0x20 == 's' {
		end++
	}
	if end == len(text) || !afterName[text[end]] {
		return s, false
	}
	s = setting{site: at, nameAt: nameBytes.start(text, at.at)}
	if s.nameAt > 0 && (text[s.nameAt-1] == '\\' || text[s.nameAt-1] == '[') { // the name may follow \n or a color
		if n := colourBytes.end(text, s.nameAt) + 1; n <= at.at && startsWord(text, n) {
			s.nameAt = n
		}
	}
	s.name = text[s.nameAt:end]
	next := skipQuotes(text, end)
	switch {
	case next == len(text):
		return s, false
	case text[next] == '=' || text[next] == ':':
		next = skipWrapper(text, next+1)
	case bytes.HasPrefix(s.name, []byte("--")): // the value may be the next item of a list
		if next = listBytes.end(text, next); bytes.HasPrefix(text[next:], []byte("- ")) {
			next += 2
		}
	default:
		s.loose = s.name[0] != '-'
		if next = blanks.end(text, end); s.loose {
			next = ruleBytes.end(text, skipColours(text, end))
		}
		if blanks.longest(text[end:next]) == 0 {
			return s, false
		}
	}
	s.readValue(skipColours(text, next))
	return s, s.to > s.from
}

// skipColours skips blanks and the colors of a terminal.
func skipColours(text []byte, at int) int {
	for {
		if at = blanks.end(text, at); at == len(text) || text[at] != escapeByte {
			return at
		}
		end := (&decoder{text: text}).colour(at)
		if end == at {
			return at
		}
		at = end
	}
}

var quoteBytes = setOf(`\"'`)

// skipQuotes skips what closes a name.
func skipQuotes(text []byte, at int) int {
	return skipColours(text, quoteBytes.end(text, skipColours(text, at)))
}

// wrapper matches what W&B puts between a name and its value, in YAML and in JSON.
var wrapper = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\s{]+(?:[\\"']*desc[\\"']*: ?(?:null|None)[\s,]+)?[\\"']*value[\\"']*:`)
})

func skipWrapper(text []byte, at int) int {
	rest := text[at:min(len(text), at+maxBefore)]
	if next := blanks.end(rest, 0); next < len(rest) && strings.IndexByte("\r\n{", rest[next]) >= 0 && bytes.Contains(rest, []byte("value")) {
		return at + len(wrapper().Find(rest))
	}
	return at
}

// readValue reads a word, or a string whose quotes may be escaped.
func (s *setting) readValue(at int) {
	text := s.text
	open := at
	for open < len(text) && text[open] == '\\' {
		open++
	}
	if open == len(text) || (text[open] != '"' && text[open] != '\'') {
		s.from = at
		s.to = valueBytes.end(text, at)
		if n := bytes.Index(text[at:s.to], []byte(`\n`)); n >= 0 {
			s.to = at + n
		}
		s.to = at + len(bytes.TrimRight(text[at:s.to], `\`))
		return
	}
	quote := text[at : open+1]
	s.from = open + 1
	s.quoted = true
	for s.to = s.from; s.to < len(text) && text[s.to] != '\n' && !bytes.HasPrefix(text[s.to:], quote); s.to++ {
		if text[s.to] == '\\' && s.to+1 < len(text) && text[s.to+1] != '\n' {
			s.to++
		}
	}
	if s.to < len(text) && text[s.to] == '\n' { // the quote was the end of a prompt, such as "Password: "
		s.to = s.from
	}
}

// isAssigned reports whether a setting in a command or a config holds a credential.
func (s setting) isAssigned() bool {
	return !s.loose && IsValue(s.bareName(), string(s.value()))
}

func (s setting) bareName() string { return strings.TrimLeft(string(s.name), "-.") }

var (
	hexBytes    = setOf(digitChars + "abcdef")
	numberBytes = setOf(digitChars + "_.eE+-")
	codeBytes   = setOf(upperChars + lowerChars + "_.")
	// proseBytes includes all bytes of other scripts.
	proseBytes = allBut(digitChars + "#$%&+=@^~\\")
	services   = strings.Fields("wandb hf huggingface hub openai anthropic gemini github gh gitlab aws azure kaggle neptune mlflow clearml roboflow slack telegram discord jupyter")
)

// isLeaked reports whether a setting in a program's output holds a credential. It asks for more
// than isAssigned, because output also has prose, metrics, source lines and the IDs of samples.
func (s setting) isLeaked() bool {
	value := s.value()
	cut := s.isCutValue(s.from, s.to)
	isPlural := len(s.name) > s.end-s.nameAt
	whole := digits.end(value, 0)
	isDecimal := whole > 0 && whole+1 < len(value) && value[whole] == '.' && digits[value[whole+1]]
	isCount := numberBytes.all(value) && len(value) < LeastMasked && !s.quoted // such as an ID in a vocabulary
	isShort := len(value) < 6 || (s.loose && len(value) < 16)
	opensBracket := s.to < len(s.text) && (s.text[s.to] == '(' || s.text[s.to] == '[')
	isCall := !s.quoted && opensBracket && nameBytes.all(value)
	isTooSmall := !cut && (isShort || isCount)
	if isPlural || isDecimal || isCall || bytes.HasPrefix(value, []byte("--")) || isTooSmall {
		return false
	}
	name := s.bareName()
	parts := words(strings.ReplaceAll(name, ".", "_"))
	sure, maybe := classifyName(name)
	isBare := len(parts) == 1
	isKey := strings.EqualFold(parts[len(parts)-1], "key")
	if (maybe || isKey) && len(parts) > 1 && slices.Contains(services, parts[len(parts)-2]) {
		sure = true
	}
	switch {
	case !sure && !maybe && !isKey:
		return false
	case sure && cut && !s.loose && base64Std.all(value) && upper.any(value): // even if it starts like a path
		return true
	case sure && !s.loose:
		return (cut || s.isPassword(name, isBare)) && !isOrdinary(value)
	case cut && (sure || !s.loose) && alnum.all(value):
		return len(value) >= 12 || (digits.any(value) && !digits.all(value))
	case s.loose && !sure, !bearerBytes.all(value), !digits.any(value), !isGenerated(value), isOrdinary(value):
		return false
	}
	// A key or token without a capital is usually a hash or an ID, as in nuScenes. Those of W&B and
	// Jupyter have 40 and 48 digits.
	isVariable := !lower.any(s.name)
	isArgument := s.name[0] == '-' || (s.nameAt > 0 && strings.IndexByte("?&", s.text[s.nameAt-1]) >= 0)
	isFile := bytes.ContainsAny(value, "/") && bytes.ContainsAny(value, "._")
	isBareKey := isBare && (isArgument || len(value) == 40 || len(value) == 48)
	isNoID := isVariable || upper.any(value) || isBareKey
	return sure || (!isFile && isNoID)
}

// isPassword reports whether the value of a name such as api_key is more than a number, a word of a
// sentence or an expression in a traceback.
func (s setting) isPassword(name string, isBare bool) bool {
	value := s.value()
	rest := s.text[s.to:]
	isVariable := codeBytes.all(value) && (bytes.Contains(value, []byte(".")) || IsName(string(value)))
	switch {
	case isVariable && !s.quoted:
		return false
	case number().Match(value) && len(value) < 16:
		return isPassword(name)
	case isBare && !isPassword(name) && bytes.Contains(value, []byte(" ")): // the secret of a story
		return false
	case !proseBytes.all(value):
		return true
	case len(value) < LeastMasked:
		return false
	case !isBare || !lower.any(s.name) || s.name[0] == '-':
		return true
	}
	indent := blanks.start(s.text, s.nameAt)
	startsLine := indent == 0 || s.text[indent-1] == '\n'
	isWholeLine := startsLine && (len(rest) == 0 || rest[0] == '\n' || rest[0] == '\r')
	return !strings.HasPrefix(strings.ToLower(name), "secret") && (s.quoted || isWholeLine)
}
