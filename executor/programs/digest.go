package programs

import (
	"hash/crc32"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/shells"
)

// configs are the extensions of the files that scripts edit between trainings.
var configs = []string{".yaml", ".yml", ".toml", ".cfg", ".conf", ".ini", ".prototxt"}

// incidental matches the arguments and variables that differ between the ranks or attempts of one
// training, such as times and ports.
var incidental = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`--local.rank=\d+|\d[\d_:T-]{6,}\d|port[= ]\d+|\w*(?:CVLAB|PATH|PWD|PORT|RANK|DEVICES)\w*=\S*`)
})

// digest returns a checksum of a program's arguments and configs, and of the variables that its
// script has set.
func (o *Observer) digest(program, parent proc.Dir, args []string) uint16 {
	const maxArgs = 64 // that are searched for configs
	for _, arg := range args[:min(len(args), maxArgs)] {
		if text := o.config(program, arg); text != "" {
			args = append(slices.Clip(args), text)
		}
	}
	if shell := parent.Args(); len(shell) > 0 && shells.Is(shell[0]) {
		inherited := parent.Environ()
		set := slices.DeleteFunc(program.Environ(), func(entry string) bool { return slices.Contains(inherited, entry) })
		slices.Sort(set)
		args = slices.Concat(args, set)
	}
	return uint16(crc32.ChecksumIEEE(incidental().ReplaceAll([]byte(strings.Join(args, " ")), nil)))
}

// config returns the beginning of the config file or script that an argument names, or "".
func (o *Observer) config(program proc.Dir, arg string) string {
	const maxSize = 16 << 10
	name := arg[strings.LastIndexByte(arg, '=')+1:]
	base := path.Base(name)
	isJSON := path.Ext(base) == ".json" && (strings.Contains(arg, "conf") || strings.Contains(arg, "param")) // others may be results
	if !isScript(base) && !isJSON && !slices.Contains(configs, path.Ext(base)) {
		return ""
	}
	if !path.IsAbs(name) {
		name = path.Join(program.Link("cwd"), name)
	}
	name = o.job.Locate(name)
	if info, err := o.job.Dir.Stat(name); err != nil || !info.Mode().IsRegular() {
		return "" // reading a pipe would take its data from the program
	}
	var text []byte
	_ = o.job.Account.Do(func() { // an unreadable file counts as empty
		if f, err := o.job.Dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil {
			defer f.Close()
			text, _ = io.ReadAll(io.NewSectionReader(f, 0, maxSize))
		}
	})
	return string(text)
}
