package analysis

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/spec"
)

// The roles of api.SettingKey.
const (
	roleSetting = "setting"
	roleSeed    = "seed"
	roleLabel   = "label"
)

// These patterns match the result of column.name.
var (
	seedKey = lazyRegexp(`(^|[._])((manual|rand|random|rng|run|data|init|model|split)?seeds?|random_?state|fold|replicate)$` +
		`|(^|[._])(seed|k?fold|cv|trial|run|rep|repeat|replicate)[._]?(id|idx|index|no)$` +
		`|^(repeat|repetition|rep|trial|run)$|(^|\.)seed_`)
	// countKey matches the exceptions to seedKey.
	countKey = lazyRegexp(`(^|[._])(n|k|nb|num|of|max|total|per|use)_(cv_|random_)?(seed|fold|replicate)s?$` +
		`|_(count|size|ratio|num|number)$`)
	// maybeSeedKey matches the names that only some programs use for an index.
	maybeSeedKey = lazyRegexp(`(^|\.)(k_?fold|(seed|fold|trial|run)_num(ber)?|run_?id)$`)
	labelKey     = lazyRegexp(`^(name|project|description|comment|notes?|tags?|out|output)$` +
		`|(^|\.)(run|exp|experiment|job)[._]?(name|id)$` +
		`|(^|\.)(out|output|save|log|work|ckpt|checkpoint|result)s?_?(dir|path)$`)
	// maybeLabelKey matches the names that usually say where a program runs or writes.
	maybeLabelKey = lazyRegexp(`(^|\.)(out|outf|output|save|log|ckpt|checkpoint|result|prefix|suffix)s?$` +
		`|(^|[._])(out|output|save|log|logger|logging|ckpt|checkpoint|snapshot|result|metric|pred` +
		`|run|exp|experiment|wandb|tb|tensorboard|default_root|cache|tmp)s?` +
		`[._]?(dir|directory|folder|root|path|file|file_?name|name|prefix|suffix|tag|json|csv|to)$` +
		`|(^|\.)(model_dir|dist_url|cuda_visible_devices|(gpu|device)(_?ids?)?)$|(^|[._])port$`)
)

var (
	wordBoundary = lazyRegexp(`([a-z])([A-Z])|-`)
	digitRun     = lazyRegexp(`\d+`)
	namedSeed    = lazyRegexp(`(?i)(\b|_)(seed|fold)[-_=/]?\d+`)
)

func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

// name returns the key in snake case.
func (c *column) name() string {
	key := strings.TrimPrefix(c.key, EvalPrefix)
	return strings.ToLower(wordBoundary().ReplaceAllString(key, "${1}_$2"))
}

// namesSeeds reports whether every value names a seed or a fold, as splits/fold2.txt does.
func (c *column) namesSeeds() bool {
	return !slices.ContainsFunc(c.values, func(v value) bool { return !namedSeed().Match(v.json) })
}

// assignRoles sets the role of each column. In doubt a key is a setting, because separate rows
// mislead nobody, unlike a mean over different experiments.
func (t *Table) assignRoles() {
	var index *column
	var seedPaths, maybeLabels []*column
	for _, c := range t.columns {
		startsLikeIndex := c.values[0].number <= 1
		switch name := c.name(); {
		case c.key == spec.ArrayKey:
			index = c
		case maybeSeedKey().MatchString(name) && startsLikeIndex:
			c.role = roleSeed
		case labelKey().MatchString(name):
			c.role = roleLabel
		case seedKey().MatchString(name) && !countKey().MatchString(name):
			c.role = roleSeed
		case maybeLabelKey().MatchString(name):
			maybeLabels = append(maybeLabels, c)
		case c.namesSeeds():
			seedPaths = append(seedPaths, c)
		default:
			c.role = roleSetting
		}
	}
	t.assignLabels(seedPaths, namedSeed()) // any other number in them may be a setting
	t.assignLabels(maybeLabels, digitRun())
	if index != nil {
		groups := t.measured(index, t.withRole(roleSetting))
		index.role = roleSetting
		if len(slices.Concat(groups...)) > 1 && t.followsSeeds(index, groups, digitRun()) {
			index.role = roleLabel
		}
	}
}

// assignLabels makes labels of the columns that follow the seeds, and settings of the others.
func (t *Table) assignLabels(columns []*column, seedPart *regexp.Regexp) {
	settings := t.withRole(roleSetting)
	for _, c := range columns {
		c.role = roleSetting
		if groups := t.measured(c, settings); c.varies(groups) && t.followsSeeds(c, groups, seedPart) {
			c.role = roleLabel
		}
	}
}

// measured partitions the trials that have both a result and a value in c. A trial without a result
// is in no mean, and may not have received its parameters yet.
func (t *Table) measured(c *column, by []*column) [][]int {
	members := slices.DeleteFunc(t.all(), func(i int) bool {
		return c.at[i] == absent || math.IsNaN(t.trials[i].Value)
	})
	return partition(members, by...)
}

// followsSeeds reports whether, within each group, the values of c differ only in the matches of
// seedPart, and only between trials that are known to have different seeds.
func (t *Table) followsSeeds(c *column, groups [][]int, seedPart *regexp.Regexp) bool {
	seeds := t.withRole(roleSeed)
	pattern := func(trial int) string {
		return seedPart.ReplaceAllString(string(c.values[c.at[trial]].json), "0")
	}
	for _, members := range groups {
		if c.varies(partition(members, seeds...)) {
			return false
		}
		first := members[0]
		for _, i := range members {
			seedUnknown := len(settingsIn(seeds, i)) != len(settingsIn(seeds, first))
			if seedUnknown || pattern(i) != pattern(first) {
				return false
			}
		}
	}
	return true
}
