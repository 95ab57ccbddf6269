package printed

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// word is what one word of the output implies.
type word struct {
	text, lower string
	split       string // the split that it names, or ""
	role        role
	result      bool // names a result, unlike the setting loss_weight
	loss        bool
}

// role is the function of a word that is not part of a metric's name.
type role int

const (
	roleName    role = iota
	roleFiller       // says nothing about the value: INFO, the, final
	rolePrepos       // relates a result to its data: "accuracy on the test set"
	roleVerb         // separates a name from its number: "accuracy is 0.9"
	roleBest         // announces a value that only repeats the best so far
	roleCounter      // step, epoch
	roleItem         // may introduce a line about one class or sample
	roleSetting      // its number is no measurement: SCORE_THRESH_TEST, train.py
)

var roles = sync.OnceValue(func() map[string]role {
	all := map[string]role{}
	for r, list := range map[role]string{
		roleFiller: "info debug warning root main a an the this our and with in at to so far current new model network net phase " +
			"metric metrics result results stats summary set data dataset batch finished done end no none yes true false",
		rolePrepos:  "on of for over",
		roleVerb:    "is was are reached",
		roleBest:    "best highest lowest 최고",
		roleItem:    "class category sample image img case",
		roleCounter: strings.Join(formats.CountNames(), " ") + " iters",
	} {
		for w := range strings.FieldsSeq(list) {
			all[w] = r
		}
	}
	return all
})

// resultEnding matches names that end in a result without a word boundary, such as valloss.
var resultEnding = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(?:loss|acc|accuracy|f1|auc|auroc|iou|map|dice|psnr|ssim|mse|mae|bleu|ppl|reward|top[-_]?\d|손실|정확도)[-_@\d.:]*$`)
})

// lexicon caches the words of one output, since most of its lines repeat them.
type lexicon map[string]*word

func (l lexicon) word(text []byte) *word {
	w := l[string(text)]
	if w != nil {
		return w
	}
	const most = 4096
	if len(l) >= most {
		clear(l)
	}
	w = newWord(strings.ReplaceAll(string(text), " ", "")) // Top 5
	l[string(text)] = w
	return w
}

func newWord(text string) *word {
	w := &word{text: text, lower: strings.ToLower(text), split: formats.SplitWord(strings.TrimRight(text, "."))}
	w.role = roles()[w.lower]
	w.result = metricname.GuessGoal(text) != "" || resultEnding().MatchString(text)
	w.loss = w.result && (metricname.IsLoss(text) || strings.Contains(w.lower, "loss"))
	switch {
	case strings.Count(text, "_") >= 2 && !strings.ContainsFunc(text, unicode.IsLower), strings.HasSuffix(text, ".py"):
		w.role = roleSetting
		w.result = false
	case slices.ContainsFunc(formats.Words(w.lower), func(part string) bool { return roles()[part] == roleBest }):
		w.role = roleBest
	}
	return w
}

// qualifies reports whether a word can be part of a name of several words.
func (w *word) qualifies() bool {
	const longest = 24
	isPlain := w.split == "" && len(w.text) <= longest && !strings.ContainsAny(w.text, "./")
	return w.summarizes() || ((w.role == roleName || w.role == roleItem) && isPlain)
}

// summarizes reports whether a word denotes the mean over all classes, images or batches.
func (w *word) summarizes() bool {
	return slices.Contains([]string{"all", "avg", "avg.", "average", "mean", "overall", "total"}, w.lower)
}

func inName(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_./@-", r)
}
