"""Train a classifier on the same number of samples of each class."""

import torch


class Supervised:
    def __init__(self, cfg, create):
        self.cfg, self.create = cfg, create
        self.current_epoch = 0
        self.setup()

    def setup(self):
        self.model = self.create.model()
        self.optimizer = self.create.optimizer(self.model.parameters())
        self.loss = self.create.loss()
        self.metric = self.create.metric()
        self.logger = self.create.logger() if self.cfg.get("logger") else None
        data = self.create.dataset.train(transform=self.create.transform.train())
        classes = [[i for i, t in enumerate(data.targets) if t == c] for c in sorted(set(data.targets))]
        even = [i for c in classes for i in c[: min(map(len, classes))]]
        self.train_loader = self.create.dataloader.train(dataset=data, sampler=self.create.sampler(indices=even))
        self.val = self.create.dataloader.val(dataset=self.create.dataset.val(transform=self.create.transform.val()))

    def fit(self):
        target = self.current_epoch + self.cfg["epochs"]
        while self.current_epoch < target:
            self.losses = self.train_epoch()
            self.evaluate()
            self.current_epoch += 1

    def evaluate(self):
        self.model.eval()
        with torch.no_grad():
            scores, targets = map(torch.cat, zip(*((self.model(x), y) for x, y in self.val)))
        row, epoch = self.metric.compute(scores, targets), self.current_epoch + 1
        row["val_loss"] = self.loss(scores, targets).item()
        row = {"step": epoch, "train_loss": sum(self.losses) / len(self.losses), **row}
        print(f"Epoch {epoch} Validation: {row}", flush=True)
        if self.logger:
            self.logger.write(row)

    def train_epoch(self):
        return [self.train_step(points, targets) for points, targets in self.train_loader]

    def train_step(self, points, targets):
        self.model.train()
        loss = self.loss(self.model(points), targets)
        self.optimizer.zero_grad()
        loss.backward()
        self.optimizer.step()
        return loss.item()
