"""Checks the record of how far the output had come at each save, and of the save that is loaded."""

import json
import os
import time
from pathlib import Path

import torch
from cvlab_hooks import checkpoints, facts, spans

record = Path(".cvlab-inputs-saves")


def write(name, text="x\n"):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    with open(name, "a") as file:
        file.write(text)


def lines():
    return [json.loads(line) for line in record.read_text().splitlines()]


def sizes(line):
    return {name: size for name, (size, _) in line["files"].items()}


def save(name):
    torch.save({"weight": weight, "optimizer": optimizer.state_dict()}, name)


spans.SEARCH_PAUSE = 0
write("inherited.csv")
os.utime("inherited.csv", (1, 1))
write(".cvlab-inputs")
for name in "out/a/log.csv", "data/x.csv", ".git/x.txt", "checkpoint-3/x.json", "system.jsonl":
    write(name)
weight = torch.nn.Parameter(torch.ones(2))
weight.sum().backward()
optimizer = torch.optim.Adam([weight])
save("initial.pt")
optimizer.step()
(began,) = lines()
assert sizes(began) == {"out/a/log.csv": 2}, began
assert os.stat("initial.pt").st_mtime <= began["first"], began

# The output is a pipe at first, and then a file like the run's log.
save("first.pt")
save("copy.pt")
write("0-7/out.log", "")
pipe = os.dup(1)
os.dup2(os.open("0-7/out.log", os.O_WRONLY), 1)
os.write(1, b"epoch 1\n")
write("out/a/log.csv")
optimizer.step()
optimizer.step()
os.dup2(pipe, 1)
_, saved, ended = lines()
assert sizes(saved) == {"out/a/log.csv": 2}, saved
assert sizes(ended) == {"out/a/log.csv": 4, ".cvlab/out.log": 8, "0-7/out.log": 8}, ended
assert saved["since"] == ended["since"] <= os.stat("first.pt").st_mtime, saved
assert saved["at"] == next(facts.read("saved"))["at"] <= ended["until"] <= time.time()

# An optimizer's state is attributed to its own file, although another one was read since.
for number in range(20):
    write(f"out/{number}.json")
save("second.pt")
assert len(lines()[-1]["files"]) == spans.MAX_FILES
first, _, second = (fact["digest"] for fact in facts.read("saved"))
checkpoints.files.trained = False
state, _ = torch.load("first.pt"), torch.load("second.pt")
optimizer = torch.optim.Adam([weight])
optimizer.load_state_dict(state["optimizer"])
optimizer.step()
step = list(facts.read("step"))[-1]
assert (step["source"], step["loaded"]) == (f"{first} 1", [first, second]), step

# A share without state, as under ZeRO, is no sign of a rank that did not resume.
assert not step["stateless"]
shard = torch.optim.Adam([weight])
shard.load_state_dict(shard.state_dict())
shard.step()
assert list(facts.read("step"))[-1]["stateless"]

# A save at every step is thinned out.
spans.FULL_BYTES, spans.THINNED_BYTES, before = 0, 1, len(lines())
for _ in range(20):
    save("last.pt")
    optimizer.step()
assert len(lines()) == before + 2
print("ok")
