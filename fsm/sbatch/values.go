package sbatch

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// MaxArray is the greatest number of tasks in an array.
	MaxArray = 10_000
	// maxCount bounds counts, so that their products cannot overflow.
	maxCount = 1 << 15
	maxIndex = 1<<31 - 1
	maxDays  = 365
)

// result says what became of an option. The zero value means that it was applied.
type result struct {
	ignored, invalid bool
	hint             message.Message
}

func check(ok bool, hint message.Message) result { return result{invalid: !ok, hint: hint} }

// set applies one option, which is given by its long name.
func (j *Job) set(name, value string) result {
	count := func(field *int) result {
		n, ok := number(value, maxCount)
		*field = n
		return check(ok && n > 0, message.New("sbatch.hint_count", "max", maxCount))
	}
	instead := func(flag string) result {
		return result{ignored: true, hint: message.New("sbatch.hint_instead", "flag", flag)}
	}
	switch name {
	case "job-name":
		j.Name = value
		return check(value != "", message.New("sbatch.hint_name"))
	case "time":
		return check(j.setTime(value), message.New("sbatch.hint_time", "days", maxDays))
	case "nodes":
		value, _, _ = strings.Cut(value, "-") // the minimum of a range
		return count(&j.Nodes)
	case "ntasks":
		return count(&j.Tasks)
	case "ntasks-per-node":
		return count(&j.TasksPerNode)
	case "ntasks-per-gpu":
		return count(&j.TasksPerGPU)
	case "cpus-per-task":
		return count(&j.CPUsPerTask)
	case "cpus-per-gpu":
		return count(&j.CPUsPerGPU)
	case "mem":
		return j.setMemory(&j.Memory, value)
	case "mem-per-gpu":
		return j.setMemory(&j.MemoryPerGPU, value)
	case "mem-per-cpu":
		return j.setMemory(&j.MemoryPerCPU, value)
	case "gres":
		return j.setResources(value)
	case "gpus":
		return j.setGPUs(&j.GPUs, value)
	case "gpus-per-node":
		return j.setGPUs(&j.GPUsPerNode, value)
	case "gpus-per-task":
		return j.setGPUs(&j.GPUsPerTask, value)
	case "gpu-bind":
		j.SharedGPUs = value == "none"
		return result{ignored: !j.SharedGPUs}
	case "array":
		return check(j.setArray(value), message.New("sbatch.hint_array", "max", MaxArray))
	case "dependency":
		return j.setDependencies(value)
	case "no-requeue":
		j.Resumable = new(false)
		return result{}
	case "comment":
		// Slurm's --requeue only allows a restart from scratch, and Slurm rejects unknown options.
		if value == "resumable" {
			j.Resumable = new(true)
			return result{}
		}
	case "nodelist":
		return instead("--device")
	case "constraint":
		return instead("--where")
	case "hold":
		return instead("--hold")
	case "export":
		j.Export = Export(value)
		return check(value != "", message.New("source.hint_export"))
	case "mail-user", "mail-type":
		return instead("--notify")
	case "output", "error":
		return result{ignored: true, hint: message.New("sbatch.hint_output")}
	case "signal":
		return j.setSignal(value)
	}
	return result{ignored: true}
}

// setSignal parses [R][B]:SIGNAL[@SECONDS]. R concerns reservations, and has no effect.
func (j *Job) setSignal(value string) result {
	flags, rest, flagged := strings.Cut(strings.ToUpper(value), ":")
	if !flagged {
		flags, rest = "", flags
	}
	name, seconds, timed := strings.Cut(rest, "@")
	before := 60
	ok := true
	if timed {
		before, ok = number(seconds, 65535)
	}
	numbers := map[string]string{"1": "HUP", "2": "INT", "3": "QUIT", "10": "USR1", "12": "USR2", "14": "ALRM", "15": "TERM", "18": "CONT", "23": "URG", "24": "XCPU"}
	name = cmp.Or(numbers[name], strings.TrimPrefix(name, "SIG"))
	if !ok || strings.Trim(flags, "RB") != "" || !slices.Contains(slices.Sorted(maps.Values(numbers)), name) {
		return result{ignored: true, hint: message.New("sbatch.hint_signal")}
	}
	j.Signal = &Signal{Name: "SIG" + name, Before: time.Duration(before) * time.Second, Batch: strings.Contains(flags, "B")}
	return result{}
}

// number parses an unsigned decimal number up to limit.
func number(text string, limit int) (int, bool) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil || int(n) > limit {
		return 0, false
	}
	return int(n), true
}

// setTime parses M, M:S, H:M:S, D-H, D-H:M and D-H:M:S. Zero means no limit.
func (j *Job) setTime(value string) bool {
	j.TimeLimit = 0
	if slices.Contains([]string{"unlimited", "infinite", "-1"}, strings.ToLower(value)) {
		return true
	}
	const day = 24 * time.Hour
	days, clock, hasDays := strings.Cut(value, "-")
	if !hasDays {
		days = "0"
		clock = value
	}
	fields := strings.Split(clock, ":")
	units := []time.Duration{time.Hour, time.Minute, time.Second}
	if !hasDays && len(fields) < len(units) {
		units = units[1:]
	}
	if len(fields) > len(units) {
		return false
	}
	var total time.Duration
	units = append([]time.Duration{day}, units...)
	for i, field := range append([]string{days}, fields...) {
		n, ok := number(field, int(maxDays*day/units[i]))
		if !ok {
			return false
		}
		total += time.Duration(n) * units[i]
	}
	j.TimeLimit = total
	return total <= maxDays*day
}

// setResources parses a list of NAME[:TYPE][:COUNT]. Resources other than GPUs are ignored.
func (j *Job) setResources(value string) result {
	var r result
	var gpus []string
	for item := range strings.SplitSeq(value, ",") {
		name, rest, hasRest := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(item, "gres/"), "gres:"), ":")
		switch {
		case name == "":
			return check(false, message.New("sbatch.hint_gpus"))
		case strings.EqualFold(name, "none"):
			j.HasGPUs = true
			j.GPUsPerNode = 0
		case name != "gpu":
			r = result{ignored: true, hint: message.New("sbatch.hint_only_gpus")}
		case hasRest:
			gpus = append(gpus, rest)
		default:
			gpus = append(gpus, "1")
		}
	}
	if len(gpus) > 0 {
		if set := j.setGPUs(&j.GPUsPerNode, strings.Join(gpus, ",")); set.invalid {
			return set
		}
	}
	return r
}

// setGPUs parses [TYPE:]COUNT, or a type alone, which means one GPU.
func (j *Job) setGPUs(field *int, value string) result {
	kind, count, hasKind := strings.Cut(value, ":")
	if !hasKind {
		kind = ""
		count = value
		if value != "" && strings.ContainsAny(strings.ToLower(value), "abcdefghijklmnopqrstuvwxyz") && !strings.Contains(value, "$") {
			kind = value
			count = "1"
		}
	}
	n, ok := number(count, maxCount)
	j.HasGPUs = true
	j.GPUType = kind
	*field = n
	return check(ok && !strings.Contains(kind, ","), message.New("sbatch.hint_gpus"))
}

// setArray parses a list of INDEX and FIRST-LAST[:STEP], followed by an optional %LIMIT.
func (j *Job) setArray(value string) bool {
	list, limit, limited := strings.Cut(value, "%")
	j.Array = nil
	j.ArrayLimit = 0
	if limited {
		n, ok := number(limit, maxIndex)
		if !ok {
			return false
		}
		j.ArrayLimit = min(n, MaxArray)
	}
	indexes := map[int]bool{}
	listed := 0
	for item := range strings.SplitSeq(strings.Trim(list, "[]"), ",") {
		span, stepText, hasStep := strings.Cut(item, ":")
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		if !hasStep {
			stepText = "1"
		}
		first, firstOK := number(from, maxIndex)
		last, lastOK := number(to, maxIndex)
		step, stepOK := number(stepText, maxIndex)
		if !firstOK || !lastOK || !stepOK || step == 0 || last < first {
			return false
		}
		more := (last - first) / step
		if more >= MaxArray-listed {
			return false
		}
		listed += more + 1
		for i := range more + 1 {
			indexes[first+i*step] = true
		}
	}
	j.Array = slices.Sorted(maps.Keys(indexes))
	return true
}

// setDependencies parses a list of TYPE:ID[:ID…]. Types without an equivalent are invalid, since
// ignoring them would start the job too early.
func (j *Job) setDependencies(value string) result {
	var r result
	invalid := check(false, message.New("sbatch.hint_dependency"))
	j.AfterOK = nil
	j.AfterAny = nil
	j.AfterNotOK = nil
	for item := range strings.SplitSeq(value, ",") {
		kind, ids, hasKind := strings.Cut(item, ":")
		if item == "singleton" {
			r = result{ignored: true, hint: message.New("sbatch.hint_singleton")}
			continue
		}
		if !hasKind {
			kind = "afterany"
			ids = item
		}
		list := map[string]*[]uint64{"afterok": &j.AfterOK, "afterany": &j.AfterAny, "afternotok": &j.AfterNotOK}[kind]
		if list == nil {
			return invalid
		}
		for text := range strings.SplitSeq(ids, ":") {
			id, err := strconv.ParseUint(text, 10, 63)
			if err != nil || id == 0 {
				return invalid
			}
			*list = append(*list, id)
		}
	}
	return r
}
