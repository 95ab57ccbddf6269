"""Train for a fixed number of steps per epoch, with two loaders whose passes span epochs."""

import torch
from cvlabkit.agent import supervised


def endless(loader):
    while True:
        yield from loader


class Fixmatch(supervised.Supervised):
    def setup(self):
        super().setup()
        self.labeled_loader = self.train_loader
        self.unlabeled_loader = torch.utils.data.DataLoader(self.train_loader.dataset, 6, True)

    def fit(self):
        self.batches = zip(endless(self.labeled_loader), endless(self.unlabeled_loader))
        super().fit()

    def train_epoch(self):
        batches = (next(self.batches) for _ in range(6))
        return [self.train_step(x + unlabeled.mean(), y) for (x, y), (unlabeled, _) in batches]
