package outcome

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// A shell script exits with the code of its last command, so it can complete although its training
// never ran. No hook sees a command that is missing, so this file finds its trace in the output.

var (
	// notFound matches a shell's report of a missing command or file.
	notFound = pattern(strings.Join([]string{
		// bash and its translations: "job.sh: line 3: srun: command not found"
		`\S ?[:：].+[:：] ?(?:command not found|명령어?[을를] 찾을 수 없(?:음|습니다)|(?:Kommando|Befehl) nicht gefunden|` +
			`commande introuvable|orden no encontrada|no se encontró la orden|comando não encontrado|comando non trovato|` +
			`команда не найдена|コマンドが見つかりません|未找到命令|命令找不到)\.?$`,
		// dash, BusyBox and ksh: "job.sh: 3: srun: not found"
		`(?:\S: (?:line )?\d+|^\S*sh(?:\[\d+\])?): \S.*: not found$`,
		// zsh: "job.sh:3: command not found: srun"
		`\S(?::\d+|sh): (?:command not found|no such file or directory): \S`,
		// tcsh
		`^\S+: Command not found\.$`,
		// a program that is given by its path, or started through env
		`(?:\S: line \d+|^\S*env): \S+: (?:No such file or directory|cannot execute: required file not found)$`,
		`^\S*python[\d.]*: (?:can't open file |No module named )`,
	}, "|"))
)

// notFoundWords has a part of each alternative of notFound. Searching for these is much faster.
var notFoundWords = [][]byte{
	[]byte("not found"), []byte("o such file"), []byte("No module"), []byte("can't open"), []byte("찾을 수"),
	[]byte("gefunden"), []byte("introuvable"), []byte("encontr"), []byte("trovato"), []byte("найдена"),
	[]byte("見つかり"), []byte("命令"),
}

// searchedBytes is how much of the start and of the end of the output FindMissing reads.
const searchedBytes = 128 << 20

// FindMissing returns the offset of the first line that reports a missing command, in an output of
// the given size.
func FindMissing(output io.ReaderAt, size int64) (offset int64, found bool) {
	if size <= 2*searchedBytes {
		return search(output, 0, size)
	}
	if offset, found := search(output, 0, searchedBytes); found {
		return offset, true
	}
	return search(output, size-searchedBytes, searchedBytes)
}

func search(output io.ReaderAt, offset, n int64) (int64, bool) {
	r := bufio.NewReaderSize(io.NewSectionReader(output, offset, n), TailSize)
	for {
		line, err := r.ReadSlice('\n')
		if len(line) == 0 && err != nil {
			return 0, false
		}
		// Skip what a progress bar has overwritten.
		skip := bytes.LastIndexByte(bytes.TrimRight(line, "\r\n"), '\r') + 1
		text := line[skip:]
		mayMatch := slices.ContainsFunc(notFoundWords, func(w []byte) bool { return bytes.Contains(text, w) })
		if mayMatch && notFound().MatchString(shownLines(text)[0]) {
			return offset + int64(skip), true
		}
		offset += int64(len(line))
	}
}

// DescribeMissing returns the message for a missing command. text is the output from its line on,
// with secrets masked; it is empty if the output may not be shown.
func DescribeMissing(text []byte) message.Message {
	if len(text) == 0 {
		return message.New("exit.command_failed")
	}
	return message.New("exit.command_not_found", "line", clipLine(shownLines(text)[0]))
}
