"""Renames its saves in a new directory, and writes best and recovery files after them."""

import os
import time

import torch

from common import Training, parse

args, training, out = parse(resume={}), Training(), f"output/{time.time_ns()}"
os.makedirs(out)
if args.resume:
    training.restore(torch.load(args.resume))
for epoch in training.epochs():
    torch.save(training.state(), f"{out}/tmp.pth")
    os.replace(f"{out}/tmp.pth", f"{out}/last.pth")
    os.link(f"{out}/last.pth", f"{out}/checkpoint-{epoch}.pth")
    for name in "recovery", "best_ema":
        torch.save({**training.state(), "epoch": epoch + 1}, f"{out}/{name}.pth")
