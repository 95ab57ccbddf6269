package envtree

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"io"
	"runtime"
)

// object is what a program or shared library requires of the dynamic loader.
type object struct {
	loader     string   // path of the dynamic loader
	needed     []string // library names
	searchPath string   // RUNPATH or RPATH
	versions   []string // symbol versions, such as GLIBC_2.28
}

// Limits of what is read from one file. Real files stay far below them.
const (
	maxSegments = 256
	maxDynamic  = 4096
	maxVersions = 1024
	maxString   = 1024
)

// machine returns the ELF machine type of this architecture and Debian's name for it.
func machine() (elf.Machine, string) {
	switch runtime.GOARCH {
	case "arm64":
		return elf.EM_AARCH64, "aarch64-linux-gnu"
	case "ppc64le":
		return elf.EM_PPC64, "powerpc64le-linux-gnu"
	default:
		return elf.EM_X86_64, "x86_64-linux-gnu"
	}
}

func multiarch() string {
	_, name := machine()
	return name
}

// readObject parses a file, and reports whether it is an ELF object for this architecture.
func (r root) readObject(name string) (object, bool) {
	f, err := r.open(name, 0)
	if err != nil {
		return object{}, false
	}
	defer f.Close()
	return parseObject(f)
}

// parseObject reads only the dynamic segment, as the loader does. Package debug/elf loads whole
// string tables and is not hardened against the untrusted files that a root node reads here.
func parseObject(r io.ReaderAt) (object, bool) {
	f := elfFile{r: r}
	var h elf.Header64
	want, _ := machine()
	if !f.read(0, &h) || string(h.Ident[:4]) != elf.ELFMAG || elf.Class(h.Ident[elf.EI_CLASS]) != elf.ELFCLASS64 ||
		elf.Machine(h.Machine) != want || h.Phnum > maxSegments {
		return object{}, false
	}
	f.segments = make([]elf.Prog64, h.Phnum)
	if !f.read(h.Phoff, f.segments) {
		return object{}, false
	}
	var o object
	var entries []elf.Dyn64
	for _, s := range f.segments {
		if elf.ProgType(s.Type) == elf.PT_INTERP {
			o.loader = f.text(s.Off) // f.strings is still 0
		}
		if elf.ProgType(s.Type) == elf.PT_DYNAMIC && entries == nil {
			entries = make([]elf.Dyn64, min(s.Filesz/16, maxDynamic))
			if !f.read(s.Off, entries) {
				return object{}, false
			}
		}
	}
	values := map[elf.DynTag][]uint64{}
	for _, e := range entries {
		if elf.DynTag(e.Tag) == elf.DT_NULL {
			break
		}
		values[elf.DynTag(e.Tag)] = append(values[elf.DynTag(e.Tag)], e.Val)
	}
	if len(values[elf.DT_STRTAB]) == 0 {
		return o, true // linked statically
	}
	f.strings = f.offset(values[elf.DT_STRTAB][0])
	for _, at := range values[elf.DT_NEEDED] {
		o.needed = append(o.needed, f.text(at))
	}
	for _, at := range append(values[elf.DT_RPATH], values[elf.DT_RUNPATH]...) {
		o.searchPath = f.text(at)
	}
	if need := values[elf.DT_VERNEED]; len(need) > 0 {
		o.versions = f.versions(f.offset(need[0]))
	}
	return o, true
}

type elfFile struct {
	r        io.ReaderAt
	segments []elf.Prog64
	strings  uint64 // offset of the string table
}

func (f *elfFile) read(offset uint64, into any) bool {
	return offset < 1<<62 && binary.Read(io.NewSectionReader(f.r, int64(offset), 1<<20), binary.LittleEndian, into) == nil
}

// offset returns the file offset of an address, or one beyond any file.
func (f *elfFile) offset(address uint64) uint64 {
	for _, s := range f.segments {
		if elf.ProgType(s.Type) == elf.PT_LOAD && address >= s.Vaddr && address-s.Vaddr < s.Filesz {
			return s.Off + address - s.Vaddr
		}
	}
	return 1 << 62
}

// text returns an entry of the string table.
func (f *elfFile) text(at uint64) string {
	buf := make([]byte, maxString)
	n, _ := f.r.ReadAt(buf, int64((f.strings+at)&(1<<63-1))) // the table may end the file
	text, _, _ := bytes.Cut(buf[:n], []byte{0})
	return string(text)
}

// versions returns the mandatory entries of the version requirements at an offset.
func (f *elfFile) versions(offset uint64) []string {
	const weak = 2
	var names []string
	for budget := maxVersions; budget > 0; budget-- {
		var library struct {
			Version, Count  uint16
			File, Aux, Next uint32
		}
		if !f.read(offset, &library) {
			break
		}
		for at, left := offset+uint64(library.Aux), library.Count; left > 0 && budget > 0; left, budget = left-1, budget-1 {
			var v struct {
				Hash         uint32
				Flags, Other uint16
				Name, Next   uint32
			}
			if !f.read(at, &v) {
				break
			}
			if v.Flags&weak == 0 {
				names = append(names, f.text(uint64(v.Name)))
			}
			at += uint64(v.Next)
		}
		if library.Next == 0 {
			break
		}
		offset += uint64(library.Next)
	}
	return names
}
