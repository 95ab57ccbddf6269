"""The training of the programs in this directory. Its first attempt fails as epoch 4 begins."""

import argparse
import hashlib
import os
import sys

import torch

EPOCHS = 6


def parse(**options):
    parser = argparse.ArgumentParser()
    for name, settings in options.items():
        parser.add_argument(f"--{name}", **settings)
    return parser.parse_args()


def begin(epoch):
    """Record that an epoch is trained."""
    if epoch == 4 and os.environ["CVLAB_ATTEMPT"] == "1":
        sys.exit("interrupted")
    with open(f"{os.environ['GATES']}/epochs-{os.environ['CVLAB_EXPERIMENT']}", "a") as file:
        file.write(f"{epoch} ")


class Training:
    def __init__(self):
        torch.manual_seed(0)
        self.model = torch.nn.Linear(3, 1)
        self.optimizer = torch.optim.Adam(self.model.parameters(), lr=0.1)
        self.epoch = 0

    def state(self):
        model, optimizer = self.model.state_dict(), self.optimizer.state_dict()
        return {"model": model, "optimizer": optimizer, "epoch": self.epoch}

    def restore(self, state):
        self.model.load_state_dict(state["model"])
        self.optimizer.load_state_dict(state["optimizer"])
        self.epoch = state["epoch"]

    def step(self):
        """Train for one epoch."""
        self.optimizer.zero_grad()
        self.model(torch.eye(3) * (self.epoch + 1)).square().mean().backward()
        self.optimizer.step()
        self.epoch += 1

    def epochs(self, total=EPOCHS, interrupted=True):
        """Yield after each epoch."""
        while self.epoch < total:
            if interrupted:
                begin(self.epoch + 1)
            self.step()
            print(f"Epoch {self.epoch}/{total} val_acc={1 - abs(self.epoch - 2) / 10}", flush=True)
            yield self.epoch
        print("weights", hashlib.sha256(self.model.weight.detach().numpy()).hexdigest())
