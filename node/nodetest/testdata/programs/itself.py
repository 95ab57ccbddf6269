"""Resumes by itself."""

import os

import torch

from common import Training

training = Training()
if os.path.exists("last.pt"):
    training.restore(torch.load("last.pt"))
for _ in training.epochs():
    torch.save(training.state(), "last.pt")
