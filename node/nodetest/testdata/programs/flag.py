"""Takes a boolean --auto_resume, beside options with similar names."""

import torch

from common import Training, parse

flag = {"action": "store_true"}
args, training = parse(auto_resume=flag, resume_evolve={}, no_resume=flag), Training()
if args.auto_resume:
    training.restore(torch.load("last.pt"))
for _ in training.epochs():
    with open("last.pt", "wb") as file:
        torch.save(training.state(), file)
