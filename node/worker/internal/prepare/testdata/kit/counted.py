"""A data set for tests that notes which samples were taken, by whom."""

import os

import torch

from cvlabkit.component.base import Dataset


class Counted(Dataset):
    """37 points of two classes; the agent takes 18 of each."""

    def __init__(self, cfg, transform=None):
        dice = torch.Generator().manual_seed(1)
        self.targets = [i % 2 for i in range(37)]
        self.points = torch.rand(37, 3, generator=dice) + torch.tensor(self.targets)[:, None]
        self.notes = cfg.get("notes") if cfg.get("split") == "TRAIN" else None

    def __len__(self):
        return len(self.points)

    def __getitem__(self, i):
        if self.notes:
            with open(f"{self.notes}/seen-{os.environ['RANK']}", "a") as seen:
                seen.write(f"{i}\n")
        return self.points[i], self.targets[i]
