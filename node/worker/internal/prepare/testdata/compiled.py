"""Trains with a compiled step, continues from its checkpoint, and checks the reported steps."""

import torch
from cvlab_hooks import facts

weight = torch.nn.Parameter(torch.ones(2))


def compiled(function):
    return torch.compile(function, backend="eager")


def start(x, path):
    optimizer = torch.optim.Adam([weight], lr=torch.tensor(0.0))  # as in a warm-up
    if path:
        optimizer.load_state_dict(torch.load(path)["optimizer"])
    return optimizer, x + 1


def save(x, optimizer):
    torch.save({"weight": weight, "optimizer": optimizer.state_dict()}, "last.pt")
    return x + 1


def train(path):
    optimizer, x = compiled(start)(torch.ones(2), path)
    weight.sum().backward()
    compiled(lambda: optimizer.step())()
    origins = [step["origin"] for step in facts.read("step")]  # known before any save
    compiled(save)(x, optimizer)
    return origins


assert train(None) == [""]
assert train("last.pt") == ["", "own"]
assert len(list(facts.read("saved"))) == 2
print("ok")
