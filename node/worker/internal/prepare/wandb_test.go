//go:build full

package prepare

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// The stub has the parts of wandb that cvlab wraps. TestLibrariesLogToWandb uses the real one.
func TestWandbHook(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	python := needs.Python(t, "sys")
	files := map[string]string{
		"wandb/__init__.py": `import os
from wandb.sdk.lib.wbauth import prompt
from wandb.sdk.wandb_run import Run
def login():
    return bool(os.environ.get("WANDB_API_KEY") or prompt.prompt_and_save_api_key())
def init(dir, mode="online"):
    if mode == "online":
        login()
    return Run(dir, mode)
`,
		"wandb/sdk/lib/wbauth/prompt.py": "def prompt_and_save_api_key():\n    raise SystemExit('prompted')\n",
		"wandb/sdk/interface/interface_shared.py": `class InterfaceShared:
    def _publish_partial_history(self, request): pass
    def _publish_summary(self, record): pass
`,
		"wandb/sdk/wandb_run.py": `import json, os
from types import SimpleNamespace as Message
from wandb.sdk.interface.interface_shared import InterfaceShared
class Run:
    def __init__(self, dir, mode):
        self.dir, self.mode = os.path.join(dir, "files"), mode
        self._settings = Message(files_dir=self.dir)
        os.makedirs(self.dir)
    def _log(self, data):
        items = [Message(key=k, value_json=json.dumps(v)) for k, v in data.items()]
        InterfaceShared()._publish_partial_history(Message(item=items, HasField=lambda _: False))
    def _summary_update_callback(self, record): pass
    def _metric_callback(self, record): pass
    def _publish_file(self, name): pass
`,
	}
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
	}
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), python, dir, `
import glob, os, shutil
os.environ.pop("WANDB_API_KEY", None)
os.environ.update(CVLAB_RUN_DIR=os.path.abspath("run"), RANK="3")
import wandb

assert wandb.login() is False
run = wandb.init("elsewhere/first", mode="online")
assert run.mode == "offline"
run._log({'a"b': 0.5})
open(run.dir + "/x.png", "w").close()
run._publish_file("x.png")
assert os.path.exists("run/wandb/first/files/x.png")
[journal] = glob.glob("run/wandb/cvlab-00003-*-first.jsonl")
print(open(journal).read())

shutil.rmtree("run")
run._log({"a": 1})  # the journal cannot be written
os.environ["WANDB_API_KEY"] = "key"
assert wandb.login() and wandb.init("second").mode == "online"
`, nil)
	if err != nil || strings.Count(out, "W&B runs offline") != 1 || !strings.Contains(out, `{"log":{"a\"b":0.5},"commit":true}`) || !strings.Contains(out, "cannot record") {
		t.Errorf("%v\n%s", err, out)
	}

	// Up to version 0.19.9, media files are published by another method.
	write(t, filepath.Join(dir, "wandb/sdk/wandb_run.py"), strings.ReplaceAll(files["wandb/sdk/wandb_run.py"], "_publish_file", "_datatypes_callback"))
	out, err = pythonOfARun(t, barePreparer(t, Kit{}), python, dir, `
import glob, os
os.environ["CVLAB_RUN_DIR"] = os.path.abspath("old")
import wandb

run = wandb.init("elsewhere/third", mode="offline")
run._log({"a": 1})
open(run.dir + "/x.png", "w").close()
run._datatypes_callback("x.png")
assert os.path.exists("old/wandb/third/files/x.png") and glob.glob("old/wandb/cvlab-*-third.jsonl")
`, nil)
	if err != nil || out != "" {
		t.Errorf("%v\n%s", err, out)
	}

	// A directory of logs is not the package.
	dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "wandb"), 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := pythonOfARun(t, barePreparer(t, Kit{}), python, dir, "import wandb", nil); err != nil || out != "" {
		t.Errorf("%v\n%s", err, out)
	}
}
