"""Has only options whose names resemble a resume option."""

import torch

from common import Training, parse

args, training = parse(resume_evolve={}, no_resume={"action": "store_true"}), Training()
assert args.resume_evolve is None and not args.no_resume
for _ in training.epochs():
    torch.save(training.state(), "last.pt")
