//go:build full

package outcome

import "testing"

// torchrunSummary returns torchrun's output after a signal killed rank 3 and torchrun itself
// terminated rank 2.
func torchrunSummary(signal string) string {
	return `Traceback (most recent call last):
  File "/usr/bin/torchrun", line 33, in <module>
    raise ChildFailedError(
torch.distributed.elastic.multiprocessing.errors.ChildFailedError: 
======================================================
ddp.py FAILED
------------------------------------------------------
Failures:
[1]:
  rank      : 2 (local_rank: 0)
  traceback : Signal 15 (SIGTERM) received by PID 76
------------------------------------------------------
Root Cause (first observed failure):
[0]:
  host      : gpu1
  rank      : 3 (local_rank: 1)
  error_file: <N/A>
  traceback : Signal ` + signal + ` received by PID 77
======================================================
`
}

// Each case is realistic output of a failed program, with the line that best explains the failure.
func TestReasonOfAFailure(t *testing.T) {
	for _, c := range []struct{ name, output, want string }{
		{"an exception", `epoch 1 loss 0.3
Traceback (most recent call last):
  File "/runs/7/1/code/train.py", line 12, in <module>
    main(lr="x")
ValueError: could not convert string to float: 'x'
`, "ValueError: could not convert string to float: 'x'"},
		{"a traceback after a prompt", `Password: Traceback (most recent call last):
  File "/usr/lib/python3.11/getpass.py", line 69, in unix_getpass
termios.error: (25, 'Inappropriate ioctl for device')

During handling of the above exception, another exception occurred:

Traceback (most recent call last):
  File "/usr/lib/python3.11/getpass.py", line 148, in _raw_input
EOFError
`, "termios.error: (25, 'Inappropriate ioctl for device')"},
		{"the package that is missing, and what it led to", `Traceback (most recent call last):
  File "cvlabkit/core/creator.py", line 30, in create
    module = importlib.import_module(path)
  File "cvlabkit/agent/curriculum.py", line 5, in <module>
    from skimage import filters
ModuleNotFoundError: No module named 'skimage'

During handling of the above exception, another exception occurred:

Traceback (most recent call last):
  File "main.py", line 9, in <module>
    run()
ValueError: Agent implementation 'curriculum' not found. Available: classification, curriculum
`, "ModuleNotFoundError: No module named 'skimage'"},
		{"a direct cause", `Traceback (most recent call last):
  File "a.py", line 2, in <module>
    open("/data/train.csv")
FileNotFoundError: [Errno 2] No such file or directory: '/data/train.csv'

The above exception was the direct cause of the following exception:

Traceback (most recent call last):
  File "a.py", line 4, in <module>
    raise RuntimeError("no data") from e
RuntimeError: no data
`, "FileNotFoundError: [Errno 2] No such file or directory: '/data/train.csv'"},
		{"what was handled before is no reason", `Traceback (most recent call last):
  File "a.py", line 2, in <module>
    import apex
ImportError: No module named 'apex'
apex is not there, going on without it
epoch 1 loss 0.3
Traceback (most recent call last):
  File "a.py", line 20, in <module>
    step()
IndexError: list index out of range
`, "IndexError: list index out of range"},
		{"torchrun", `[rank1]: Traceback (most recent call last):
[rank1]:   File "/runs/9/1/ddp.py", line 31, in <module>
[rank1]:     x = table[1000]
[rank1]: KeyError: 1000
[rank0]: Traceback (most recent call last):
[rank0]:   File "/runs/9/1/ddp.py", line 40, in <module>
[rank0]:     loss.backward()
[rank0]: RuntimeError: [../third_party/gloo/gloo/transport/tcp/pair.cc:534] Connection closed by peer [127.0.0.1]:40311
E1220 10:00:00.000000 1234 torch/distributed/elastic/multiprocessing/api.py:874] failed (exitcode: 1) local_rank: 1 (pid: 77) of binary: /usr/bin/python3
Traceback (most recent call last):
  File "/usr/bin/torchrun", line 8, in <module>
    sys.exit(main())
torch.distributed.elastic.multiprocessing.errors.ChildFailedError: 
============================================================
ddp.py FAILED
------------------------------------------------------------
Failures:
  <NO_OTHER_FAILURES>
------------------------------------------------------------
Root Cause (first observed failure):
[0]:
  time      : 2026-12-20_10:00:00
  host      : gpu1
  rank      : 1 (local_rank: 1)
  exitcode  : 1 (pid: 77)
  error_file: <N/A>
  traceback : To enable traceback see: https://pytorch.org/docs/stable/elastic/errors.html
============================================================
`, "KeyError: 1000"},
		{"a rank that crashed, and its peer", `Traceback (most recent call last):
  File "/runs/9/1/ddp.py", line 40, in <module>
RuntimeError: [../third_party/gloo/gloo/transport/tcp/pair.cc:534] Connection closed by peer [127.0.0.1]:40311
` + torchrunSummary("11 (SIGSEGV)"), "rank 3: Signal 11 (SIGSEGV)"},
		{"a rank that aborted", torchrunSummary("6 (SIGABRT)"), "rank 3: Signal 6 (SIGABRT)"},
		{"a rank that aborted because its peer has gone", "Watchdog caught collective operation timeout: WorkNCCL(SeqNum=7)\n" + torchrunSummary("6 (SIGABRT)"),
			"Watchdog caught collective operation timeout: WorkNCCL(SeqNum=7)"},
		{"a rank that raised an exception before it aborted", "Traceback (most recent call last):\nKeyError: 1000\n" + torchrunSummary("6 (SIGABRT)"), "KeyError: 1000"},
		{"YAML", `Traceback (most recent call last):
  File "main.py", line 4, in <module>
    yaml.safe_load(f)
yaml.scanner.ScannerError: mapping values are not allowed here
  in "/runs/3/1/config.yaml", line 6, column 10
`, `yaml.scanner.ScannerError: mapping values are not allowed here in "/runs/3/1/config.yaml", line 6, column 10`},
		{"an exception of a package", "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\nhydra.errors.ConfigCompositionException: In 'config': Could not find 'model/resnet51'\n", "hydra.errors.ConfigCompositionException: In 'config': Could not find 'model/resnet51'"},
		{"one whose name says nothing", "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\nmylib.Diverged: loss is nan\n", "mylib.Diverged: loss is nan"},
		{"an assertion without a word", "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\n    assert x\nAssertionError\n", "AssertionError"},
		{"an exception, then a progress bar", "Traceback (most recent call last):\n  File \"a.py\", line 1, in <module>\nRuntimeError: shape mismatch\n 37%|███▋      | 37/100 [00:12<00:20,  3.02it/s]", "RuntimeError: shape mismatch"},
		{"a shell", "loading\nsh: 1: trainn: not found\n", "sh: 1: trainn: not found"},
		{"bash", "/tmp/run.sh: line 3: conda: command not found\n==========\n", "/tmp/run.sh: line 3: conda: command not found"},
		{"argparse", "usage: train.py [-h] [--lr LR]\ntrain.py: error: unrecognized arguments: --lrr 0.1\n", "train.py: error: unrecognized arguments: --lrr 0.1"},
		{"C++", "terminate called after throwing an instance of 'std::bad_alloc'\n  what():  std::bad_alloc\n", "terminate called after throwing an instance of 'std::bad_alloc'"},
		{"only frames behind the word", "the data set is empty\n------------\n============\n", "the data set is empty"},
		{"nothing but a frame", "======\n", "======"},
		{"nothing", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := reasonOf([]byte(c.output)); got != c.want {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}
