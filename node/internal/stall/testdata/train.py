"""A training on a simulated clock. It stops after each epoch until the test has taken a sample."""

import sys
import threading

import torch
from cvlab_hooks import waits
from torch.utils.data import DataLoader

now = 0.0
waits.clock = lambda: now


def spend(seconds):
    global now
    now += seconds


class Sampler:
    """Runs in the training's process, whatever the number of workers."""

    def __init__(self, seconds):
        self.seconds = seconds

    def __iter__(self):
        for i in range(4):
            spend(self.seconds)
            yield i


class Nested(torch.utils.data.Dataset):
    def __getitem__(self, i):
        return next(iter(DataLoader([i], sampler=map(lambda _: spend(0.05) or 0, [0]))))


def train(loader, step):
    for _ in range(13):
        seen = []
        for batch in loader:
            seen.append(batch.item())
            spend(step)
        assert seen == list(range(4)), seen
        print("epoch", flush=True)
        sys.stdin.readline()


data = list(range(4))
for share in 0.1, 0.4, 0.7:
    train(DataLoader(data, sampler=Sampler(share)), 1 - share)
    loader = DataLoader(data, sampler=Sampler(share), num_workers=2, persistent_workers=True)
    train(loader, 1 - share)
    del loader  # ends its workers
train(DataLoader(Nested(), sampler=Sampler(0.35)), 0.6)
prefetcher = threading.Thread(target=train, args=(DataLoader(data, sampler=Sampler(0.7)), 0.3))
prefetcher.start()
prefetcher.join()

# The hooks draw no random numbers, pass the program's errors on, and survive their own.
torch.manual_seed(1)
measured = list(DataLoader(data, shuffle=True))
try:
    next(iter(DataLoader([], sampler=[0])))
    sys.exit("the dataset's error is lost")
except IndexError:
    pass
waits.current_meter().counters = None
assert len(list(DataLoader(data))) == 4
waits.current_meter = lambda: None
torch.manual_seed(1)
assert list(DataLoader(data, shuffle=True)) == measured
