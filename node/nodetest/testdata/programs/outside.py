"""Saves to the directory in --output_dir."""

import torch

from common import Training, parse

args, training = parse(resume={}, output_dir={}), Training()
if args.resume:
    training.restore(torch.load(args.resume))
for _ in training.epochs():
    torch.save(training.state(), f"{args.output_dir}/last.pt")
