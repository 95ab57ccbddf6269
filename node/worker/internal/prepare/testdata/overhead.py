"""Print what the hooks in a directory add to a training, as JSON.

Importing PyTorch varies by more than the hooks take, so they are installed afterwards. They are
compiled from source, as for a user who cannot write their cache.
"""

import argparse
import json
import sys
import time
import timeit

import torch


def fastest(work, number):
    return min(timeit.repeat(work, number=number, repeat=15)) / number


def start():
    parser = argparse.ArgumentParser()
    parser.add_argument("--resume")
    parser.parse_args([])
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=0.1)
    optimizer.step()
    return optimizer


model = torch.nn.Sequential(*(torch.nn.Linear(64, 64) for _ in range(100)))
adam = torch.optim.Adam(model.parameters())


def train():
    model(torch.ones(32, 64)).sum().backward()
    adam.step()


def save():
    torch.save({"model": model.state_dict(), "optimizer": adam.state_dict()}, "last.pt")


def load():
    for _ in torch.utils.data.DataLoader(range(100)):
        pass


batch = fastest(load, 3)
whole, step, checkpoint = fastest(train, 3), fastest(start().step, 500), fastest(save, 3)
began = time.perf_counter()
sys.path.insert(0, sys.argv[1])
__import__("cvlab_hooks").install()
optimizer = start()
started = time.perf_counter() - began
step = fastest(optimizer.step, 500) - step
figures = {"start-ms": started * 1e3, "step-µs": step * 1e6, "step-%": 100 * step / whole}
figures["batch-µs"] = (fastest(load, 3) - batch) / 100 * 1e6
print(json.dumps({**figures, "checkpoint-ms": (fastest(save, 3) - checkpoint) * 1e3}))
