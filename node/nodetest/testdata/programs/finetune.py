"""With --resume, starts from other weights, and overwrites its checkpoint."""

import os

import torch

from common import Training, parse

args, training = parse(resume={"action": "store_true"}), Training()
if args.resume:
    training.model.load_state_dict(torch.nn.Linear(3, 1).state_dict())
elif os.path.exists("last.pt"):
    assert torch.load("last.pt")["epoch"] == 3, "the checkpoint was not restored"
for _ in training.epochs(interrupted=not args.resume):
    torch.save(training.state(), "last.pt")
