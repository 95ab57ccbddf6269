//go:build full

package outcome

import "testing"

func TestRefusesOutput(t *testing.T) {
	const traceback = "Traceback (most recent call last):\n  File \"train.py\", line 3, in <module>\n"
	const warning = "UserWarning: Checkpoint directory out exists and is not empty.\n"
	for tail, want := range map[string]bool{
		traceback + "    os.makedirs(out)\nFileExistsError: [Errno 17] File exists: 'out'\n":                       true,
		traceback + "    main()\nFileExistsError: [Errno 17] File exists: '/srv/cvlab/runs/3/work/out'\n":          true,
		traceback + "    main()\nValueError: Output directory (out) already exists and is not empty. Use --foo.\n": true,
		traceback + "    assert not os.path.exists(args.out)\nAssertionError\n":                                    true,
		"out exists. Overwrite? [y/N] " + traceback + "    input(q)\nEOFError: EOF when reading a line\n":          true,
		"mkdir: cannot create directory ‘out’: File exists\n":                                                      true,
		"Error: --outdir must be empty\n":                                       true,
		"Error: output directory is not empty\r\nPass --force to continue.\r\n": true,
		"출력 폴더가 이미 존재합니다\n":                                                     true,
		warning + traceback + "    step()\nRuntimeError: shape mismatch\n":      false,
		warning: false,
		"mkdir: cannot create directory 'out': File exists\nbegins at epoch 50\ninterrupted\n":    false,
		traceback + "    lock()\nFileExistsError: [Errno 17] File exists: '/tmp/cache'\n":         false,
		traceback + "    add()\nKeyError: \"attribute 'weight' already exists\"\n":                false,
		traceback + "    load()\nFileNotFoundError: [Errno 2] No such file or directory: 'out'\n": false,
		traceback + "    load()\nValueError: the directory data does not exist\n":                 false,
		"": false,
	} {
		if got := RefusesOutput([]byte(tail), true); got != want {
			t.Errorf("RefusesOutput(%q) = %v", tail, got)
		}
	}
	if RefusesOutput([]byte("Files already exist\n"), false) || !RefusesOutput([]byte("out already exists, exiting\n"), false) {
		t.Error("after exit code 0, only a line that announces the exit is a refusal")
	}
}
