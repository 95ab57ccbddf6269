"""Runs two trainings, both of which would load the checkpoint."""

import torch

from common import Training, parse

args = parse(resume={})
for fold in 0, 1:
    training = Training()
    if args.resume:
        training.restore(torch.load(args.resume))
    for _ in training.epochs(interrupted=fold == 1):
        torch.save({**training.state(), "fold": fold}, f"fold{fold}.pt")
