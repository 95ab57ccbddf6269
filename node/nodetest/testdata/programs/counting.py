"""Restores its optimizer, and prints epochs from 1 in every process.

With --keep position it continues where it was, and otherwise trains all its epochs again.
"""

import contextlib
import io
import signal
import sys

import torch

from common import Training, parse

args, training = parse(resume={}, keep={}), Training()
if args.resume:
    training.restore(torch.load(args.resume))
    if args.keep != "position":
        training.epoch = 0
with contextlib.redirect_stdout(io.StringIO()) as hidden:
    for passes, epoch in enumerate(training.epochs(), 1):
        print(f"Epoch {passes} loss={1 / epoch:.3f}", file=sys.__stdout__, flush=True)
        torch.save(training.state(), "last.pt")
        if args.resume and epoch == 3:
            signal.pause()  # until cvlab has noticed the repetition
print(hidden.getvalue().splitlines()[-1])
