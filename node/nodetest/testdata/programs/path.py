"""Takes --resume PATH, saves its options with its state, and forgets its best score."""

import torch

from common import Training, parse

args, training, best = parse(resume={"default": ""}, start_epoch={"type": int}), Training(), 0
if args.resume:
    training.restore(torch.load(args.resume))
for epoch in training.epochs():
    torch.save({**training.state(), "args": args}, "my last.pt")
    score = 1 - abs(epoch - 2) / 10
    if score > best:
        best = score
        torch.save(training.state(), "best.pt")
