"""A model for tests that shows its parameters each time it is evaluated."""

import os

import torch

from cvlabkit.component.base import Model


class Line(Model):
    """One linear layer: no dropout and no statistics of a batch, so several ranks must come to the same as one."""

    def __init__(self, cfg):
        super().__init__()
        self.notes = cfg.get("notes")
        self.layer = torch.nn.Linear(3, 2)

    def forward(self, x):
        if not self.training:
            with open(f"{self.notes}/parameters-{os.environ['RANK']}", "w") as shown:
                shown.write(" ".join(str(float(v)) for p in self.parameters() for v in p.flatten()))
        return self.layer(x)
