"""Rejects --resume together with --tuning."""

import torch

from common import Training, parse

args, training = parse(resume={}, tuning={"action": "store_true"}), Training()
assert not (args.resume and args.tuning)
for _ in training.epochs():
    torch.save(training.state(), "last.pt")
