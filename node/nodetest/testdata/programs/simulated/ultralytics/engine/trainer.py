"""The parts of Ultralytics' BaseTrainer that cvlab uses."""

import torch


class BaseTrainer:
    last = "last.pt"

    def __init__(self, cfg=None, overrides=None):
        self.resume = overrides.get("resume")

    def train(self, training):
        if self.resume:
            training.restore(torch.load(self.resume))
        self.epoch = training.epoch
        for _ in training.epochs():
            torch.save(training.state(), self.last)
