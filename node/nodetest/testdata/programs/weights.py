"""Saves only weights, and would train all its epochs again on top of them."""

import torch

from common import Training, parse

args, training = parse(resume={"action": "store_true"}), Training()
if args.resume:
    training.model.load_state_dict(torch.load("last.pt"))
for _ in training.epochs():
    torch.save(training.model.state_dict(), "last.pt")
