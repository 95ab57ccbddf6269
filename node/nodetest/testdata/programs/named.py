"""Exits with 0 if its directory exists, unless it is given "--resume latest"."""

import os
import sys

import torch

from common import Training, parse

args, training = parse(resume={}), Training()
if args.resume == "latest":
    training.restore(torch.load("run/last.pt"))
elif os.path.exists("run"):
    sys.exit(0)
os.makedirs("run", exist_ok=True)
for _ in training.epochs():
    torch.save(training.state(), "run/last.pt")
