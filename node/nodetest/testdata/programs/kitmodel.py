"""A model for cvlab-kit that draws random numbers, and waits to be interrupted in its 7th step."""

import os
import signal

import torch


class Interrupted(torch.nn.Sequential):
    def __init__(self, cfg):
        super().__init__(torch.nn.Linear(3, 8), torch.nn.Dropout(), torch.nn.Linear(8, 2))
        self.steps = 0
        self.gate = os.environ["CVLAB_ATTEMPT"] == "1" and cfg.get("gate")

    def forward(self, x):
        self.steps += self.training
        if self.gate and self.training and self.steps == 7:  # until a checkpoint is requested
            signals, wakeup = os.pipe()
            os.set_blocking(wakeup, False)
            signal.set_wakeup_fd(wakeup)
            os.mkdir(f"{self.gate}-{os.environ.get('RANK', 0)}")
            os.read(signals, 1)
        while self.gate and self.steps == 12:
            signal.pause()
        return super().forward(x) * (1 if self.training else -1)  # the first epoch is the best
