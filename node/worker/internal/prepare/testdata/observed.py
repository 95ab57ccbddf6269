"""Checks that the hooks of torch.save and torch.load are invisible, and what they report."""

import argparse
import inspect
import pickle

import torch
from cvlab_hooks import checkpoints, facts

for wrapper in torch.load, torch.save:
    plain, code = wrapper.__wrapped__, wrapper.__code__
    assert inspect.getfullargspec(wrapper) == inspect.getfullargspec(plain)
    assert inspect.signature(wrapper) == inspect.signature(plain)
    assert set(code.co_varnames) == set(inspect.signature(plain).parameters)

# A step that no hook sees is found at the next save.
weight = torch.nn.Parameter(torch.ones(2))
optimizer = torch.optim.Adam([weight])
torch.save({"weight": weight, "optimizer": optimizer.state_dict()}, "initial.pt")
optimizer.state[weight]["step"] = torch.tensor(1.0)
torch.save(obj={"args": argparse.Namespace(), "optimizer": optimizer.state_dict()}, f="last.pt")
assert [step["origin"] for step in facts.read("step")] == [""]
assert len(list(facts.read("saved"))) == 1

# Only PyTorch's default is relaxed.
torch.load("last.pt", "cpu")
try:
    torch.load("last.pt", weights_only=True)
    raise AssertionError("weights_only=True was ignored")
except pickle.UnpicklingError:
    pass


class Samples(list):
    def __getitem__(self, index):
        return torch.load("sample.pt")


torch.save({"image": torch.ones(2)}, "sample.pt")
assert len(list(torch.utils.data.DataLoader(Samples(range(3))))) == 3
assert checkpoints.files.plain_loads == 0, "samples were examined"

# Data that is loaded elsewhere does not hide a checkpoint.
checkpoints.files.plain_loads, checkpoints.files.origin = checkpoints.MAX_PLAIN_FILES, ""
torch.load("last.pt")
assert checkpoints.files.origin == "own"
print("ok")
