package printed

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// sign is the progress information in one line of output.
type sign struct {
	epoch  int // as printed; -1 for none
	epochs int // 0 if not specified
	// fromZero is set if programs that print this format count from 0.
	fromZero bool
	certain  bool // fromZero holds even if the first epoch seen is 1
	exact    bool // the epoch is fractional
	bar      counted
	whole    bool // the bar covers the entire run
	planned  bool // the line only announces the number of epochs
}

// counted is the state of a progress bar: done out of all.
type counted struct {
	done, all float64
	epochs    bool // the bar counts epochs
}

func (c counted) part() float64 {
	if c.all <= 0 {
		return 0
	}
	return min(1, c.done/c.all)
}

// Patterns in which programs print their progress.
var (
	// Epoch [3/10], Starting epoch 3/10..., Epoch: 3/10, Epoch 3 of 10
	epochOf = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\bepochs?|에폭|에포크)\s*:?\s*\[?\s*(\d{1,9})\s*(?:/|of)\s*(\d{1,9})\b`)
	})
	// Epoch 8/39 ━━━ 2/5 0:00:01 • from Lightning's rich bar, in which both numbers count from 0
	epochRich = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*Epoch \d+/\d+ [━╸╺─ ]+\d+/\S+ +\d+:\d\d:\d\d •`)
	})
	// Train: 3 [ 50/1251 ( 4%)] from timm; Train: [3/300][50/1251] from its descendants
	epochTrain = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\bTrain: \[?(\d{1,9})(?:/(\d{1,9})\])? ?\[\s*(\d{1,12})/(\d{1,12})\b`)
	})
	// [3/25][50/1583] at the start of a line
	epochPair = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*\[\s*(\d{1,9})/(\d{1,9})\] ?\[\s*(\d{1,12})/(\d{1,12})\]`)
	})
	// Scheduled epochs: 310 from timm; Num Epochs = 3; Start training for 300 epochs
	plannedEpochs = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b(?:(?:scheduled|num|total) epochs\s*[:=]\s*(\d{1,9})\b|training for (?:up to )?(\d{1,9}) epochs)`)
	})
	// Epoch: [3][ 50/5005] from PyTorch's examples; Epoch(train) [3][ 50/126] from mmengine
	epochBracket = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\bepoch(\(\w+\))?\s*:?\s*\[\s*(\d{1,9})\s*\]`) })
	// Epoch 3, Epoch 3 Training:, epoch=3; the suffix distinguishes percentages and fractional
	// epochs
	epochAlone = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\bepoch|에폭|에포크)['"]?\s*[:=#]?\s*(\d{1,9})(%|\.\d+|:\s*\d{1,3}%|\b)`)
	})
	// 3/10 2.63G 1.234 from Ultralytics
	epochFirst = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*(\d{1,6})/(\d{1,6})\s+[\d.]+[GMK]B?\s`) })
	// Epoch: 30%|███ | 3/10 [, epochs: 30%
	overEpochs = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)(?:epochs?|에폭|에포크)[^\d%|]*\d{1,3}%`) })
	// Iter(train) [ 50/90000]
	overSteps = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\biter(?:\(train\))?\s*\[\s*(\d{1,12})\s*/\s*(\d{1,12})\s*\]`)
	})

	// 20%|██ | 1/5 [ from tqdm; 40% ━━━╸── 50/126 from Ultralytics and rich
	bar = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\d{1,3}%?\s*(?:\|[^|]*\||[━╸╺─]+)\s*(\d{1,12})/(\d{1,12})\b`)
	})
	// ━━━━╸━━━ 40% from rich, which prints no count by default
	barPercent = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[━╸╺─█░]{3}\s*(\d{1,3})%`) })
	// 50/126 [====>....] and 50/126 ━━━━ from Keras
	barAfter = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*(\d{1,12})/(\d{1,12})\s*(?:\[[=>.]|[━╸╺─])`)
	})
	// Step [100/600], batch 3/20, [640/60000 (1%)], the second part of [3][ 50/5005] and [3](5/20)
	inEpoch = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(?:\b(?:step|batch|iter|iteration)s?\s*:?\s*\[?|\[|^\()\s*(\d{1,12})\s*/\s*(\d{1,12})\b`)
	})

	// Loading checkpoint-epoch1.pth, where the epoch is no position of this attempt
	loadsFile = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\b(?:load|resum|restor).*epoch\S*\.(?:pth?|ckpt|tar|safetensors)\b`)
	})

	// Download and data preparation bars, recognized by their units, their labels, or rates too
	// high for training.
	preparing = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)\d[kMG]?i?B/s|examples/s|files/s|\d{6,}(?:\.\d+)?it/s|\b(?:download|extract|tokeniz|map|filter|load|scan|cach|generat|valid|eval|test|predict|infer|sanity)`)
	})
)

// maxSign is the number of bytes examined per line.
const maxSign = 1000

// readSign parses a line of output. ok is false if the line has no progress information.
func readSign(line []byte) (s sign, ok bool) {
	line = line[:min(len(line), maxSign)]
	if !bytes.ContainsAny(line, "/%") && !containsEpoch(line) {
		return s, false
	}
	if bytes.IndexByte(line, 0x1b) >= 0 || bytes.IndexByte(line, 8) >= 0 {
		line = unstyled(line)
	}
	if m := plannedEpochs().FindSubmatch(line); m != nil {
		return sign{epochs: number(m[1]) + number(m[2]), planned: true}, true
	}
	if bytes.HasPrefix(line, []byte("cvlab: ")) || (containsEpoch(line) && loadsFile().Match(line)) {
		return s, false
	}
	m := epochTrain().FindSubmatch(line)
	if m == nil {
		m = epochPair().FindSubmatch(line)
	}
	if m != nil {
		return sign{epoch: number(m[1]), epochs: number(m[2]), fromZero: true, bar: counted{done: float64(number(m[3])), all: float64(number(m[4]))}}, true
	}
	s.epoch = -1
	s.bar, _ = pair(bar(), line)
	if s.bar.all > 0 && overEpochs().Match(line) {
		s.whole, s.bar.epochs = true, true
		return s, true
	}
	if c, is := pair(overSteps(), line); is {
		return sign{epoch: -1, bar: c, whole: true}, true
	}
	if c, is := pair(epochOf(), line); is {
		s.epoch, s.epochs = int(c.done), int(c.all)
		if epochRich().Match(line) {
			s.epochs++
			s.fromZero = true
			s.certain = true
		}
	} else if c, is := pair(epochFirst(), line); is {
		s.epoch, s.epochs = int(c.done), int(c.all)
	} else if m := epochBracket().FindSubmatch(line); m != nil {
		s.epoch = number(m[2])
		s.fromZero = len(m[1]) == 0 && !bytes.Contains(line, []byte("]("))
	} else if m := epochAlone().FindSubmatch(line); m != nil && string(m[2]) != "%" && !isPerEpoch(line, m[0]) {
		s.epoch = number(m[1])
		s.fromZero = bytes.HasPrefix(m[2], []byte(":"))
		if len(m[2]) > 0 && m[2][0] == '.' { // the number of completed epochs
			part, _ := strconv.ParseFloat(string(m[2]), 64)
			if part == 0 && s.epoch > 0 {
				part = 1
			} else {
				s.epoch++
			}
			s.exact = true
			s.bar = counted{done: part, all: 1}
		}
	}
	if s.epoch >= 0 && s.bar.all == 0 {
		behind := line
		for _, form := range []*regexp.Regexp{epochOf(), epochBracket(), epochAlone()} {
			if at := form.FindIndex(line); at != nil {
				behind = line[at[1]:]
				break
			}
		}
		s.bar, _ = pair(inEpoch(), behind)
		if m := barPercent().FindSubmatch(behind); m != nil && s.bar.all == 0 {
			s.bar = counted{done: float64(number(m[1])), all: 100}
		}
	}
	if s.epoch >= 0 {
		if bytes.Contains(line, []byte("(val)")) { // this epoch's training is finished
			s.bar = counted{done: 1, all: 1}
		}
		return s, true
	}
	if s.bar.all == 0 {
		s.bar, _ = pair(barAfter(), line)
	}
	return s, s.bar.all > 0 && !preparing().Match(line)
}

// isPerEpoch reports whether a mention of an epoch in a line is the unit of a setting, as in
// "batches per epoch: 500".
func isPerEpoch(line, mention []byte) bool {
	before, _, _ := bytes.Cut(line, mention)
	before = bytes.ToLower(before[max(0, len(before)-len("iterations/")):])
	return slices.ContainsFunc([]string{"per ", "per-", "each ", "every ", "steps/", "iters/", "iterations/", "batches/"}, func(word string) bool {
		return bytes.HasSuffix(before, []byte(word))
	})
}

func containsEpoch(line []byte) bool {
	return bytes.Contains(line, []byte("poch")) || bytes.Contains(line, []byte("POCH")) || bytes.Contains(line, []byte("에"))
}

func number(text []byte) int {
	n, _ := strconv.Atoi(string(text))
	return n
}

// pair parses a pattern with two numbers. The first must not exceed the second.
func pair(re *regexp.Regexp, line []byte) (counted, bool) {
	m := re.FindSubmatch(line)
	if m == nil {
		return counted{}, false
	}
	c := counted{done: float64(number(m[1])), all: float64(number(m[2]))}
	if c.all <= 0 || c.done > c.all {
		return counted{}, false
	}
	return c, true
}
