package upgrade

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Limits for a binary that is being validated.
const (
	tryTime   = 20 * time.Second
	tryOutput = 64 << 10 // bytes
)

// tryProgram identifies a binary by running it with "version --json". This succeeds only for a
// cvlab binary that runs on this machine.
func tryProgram(ctx context.Context, file string) (api.Program, error) {
	if built := builtFor(file); built != "" && built != platform() {
		return api.Program{}, message.Err("upgrade.other_platform", "platform", built, "here", platform())
	}
	if err := checkFormat(file); err != nil {
		return api.Program{}, err
	}
	out, err := askVersion(ctx, file)
	if err != nil {
		return api.Program{}, message.Err("upgrade.not_cvlab", "why", strings.ReplaceAll(err.Error(), file+": ", ""))
	}
	var p api.Program
	if err := json.Unmarshal(out, &p); err != nil || p.Version == "" || p.Platform == "" {
		return api.Program{}, message.Err("upgrade.not_cvlab", "why", fmt.Sprintf("unexpected output %.100q", out))
	}
	if p.Platform != platform() {
		return api.Program{}, message.Err("upgrade.other_platform", "platform", p.Platform, "here", platform())
	}
	return p, nil
}

// checkFormat recognizes packages and truncated binaries, which would fail with an obscure error
// when run. It accepts any other file.
func checkFormat(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return nil // running it reports the error
	}
	defer func() { _ = f.Close() }()
	head := make([]byte, 16)
	_, _ = f.ReadAt(head, 0) // a shorter file matches nothing
	if bytes.HasPrefix(head, []byte("!<arch>\ndebian")) || bytes.HasPrefix(head, []byte("\xed\xab\xee\xdb")) {
		return message.Err("upgrade.package")
	}
	if !bytes.HasPrefix(head, []byte(elf.ELFMAG)) {
		return nil
	}
	parsed, err := elf.NewFile(f)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return message.Err("upgrade.incomplete")
	}
	info, serr := f.Stat()
	if err != nil || serr != nil {
		return nil
	}
	for _, segment := range parsed.Progs {
		if segment.Off+segment.Filesz > uint64(info.Size()) {
			return message.Err("upgrade.incomplete")
		}
	}
	for _, section := range parsed.Sections {
		if section.Type != elf.SHT_NOBITS && section.Offset+section.FileSize > uint64(info.Size()) {
			return message.Err("upgrade.incomplete")
		}
	}
	return nil
}

func askVersion(ctx context.Context, file string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	for {
		var out capped
		cmd := exec.CommandContext(ctx, file, "version", "--json")
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/nonexistent"}
		cmd.Dir = "/"
		cmd.Stdout = &out
		cmd.WaitDelay = time.Second
		err := cmd.Run()
		if errors.Is(err, unix.ETXTBSY) && ctx.Err() == nil {
			// Another child of this process was just forked and holds the file open until it calls
			// exec.
			_ = backoff.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		if ctx.Err() != nil {
			err = fmt.Errorf("it did not print its version within %s", tryTime)
		}
		return out.buf.Bytes(), err
	}
}

// capped buffers up to tryOutput bytes and fails after that. It does not embed the buffer, because
// io.Copy would then call the buffer's ReadFrom and bypass the limit.
type capped struct{ buf bytes.Buffer }

// Write implements io.Writer.
func (c *capped) Write(b []byte) (int, error) {
	if c.buf.Len()+len(b) > tryOutput {
		return 0, errors.New("output is too long")
	}
	return c.buf.Write(b)
}

// builtFor returns the platform in a file's ELF header, or "" if it cannot be determined.
func builtFor(file string) string {
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	var head [20]byte // through e_machine; same offset for 32 and 64 bits
	if _, err := io.ReadFull(f, head[:]); err != nil || string(head[:4]) != elf.ELFMAG || elf.Data(head[elf.EI_DATA]) != elf.ELFDATA2LSB {
		return ""
	}
	switch m := elf.Machine(binary.LittleEndian.Uint16(head[18:])); m {
	case elf.EM_X86_64:
		return "linux/amd64"
	case elf.EM_AARCH64:
		return "linux/arm64"
	default:
		return m.String()
	}
}
