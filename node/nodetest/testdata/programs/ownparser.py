"""Parses KEY=VALUE by itself."""

import sys

import torch

from common import Training

options, training = dict(word.split("=", 1) for word in sys.argv[1:]), Training()
if "from" in options:
    training.restore(torch.load(options["from"]))
for epoch in training.epochs():
    torch.save(training.state(), f"it's epoch {epoch}.pt")
