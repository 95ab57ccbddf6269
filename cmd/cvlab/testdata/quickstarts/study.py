"""The data that the quick starts share, and their two points of contact with the test."""

import json
import math
import os
import time

import torch

EPOCHS = 4


def points(count, degrees):
    """Returns points of the plane, labelled by their side of a line with this normal."""
    x = torch.randn(count, 2, generator=torch.Generator().manual_seed(count))
    return x, (x @ direction(degrees) > 0).long()


def direction(degrees):
    return torch.tensor([math.cos(math.radians(degrees)), math.sin(math.radians(degrees))])


def training():
    return points(320, 60)


def validation(overfits):
    """Training turns the network from -60 to 60 degrees. If it overfits, 0 degrees are best."""
    return points(200, 0 if overfits else 60)


def weights():
    return torch.stack([-direction(-60), direction(-60)])


def network():
    layer = torch.nn.Linear(2, 2, bias=False)
    layer.weight.data = weights()
    return layer


def linger(finished):
    """Makes the epoch after these finished ones last until the test has seen them in cvlab."""
    while finished and not os.path.exists(f"seen-{finished}"):
        time.sleep(0.05)


def report(values, checkpoint):
    """Saves the program's own record, under a name that is not read for metrics."""
    verdict = {"values": [float(v) for v in values], "checkpoint": os.path.relpath(checkpoint)}
    with open("verdict", "w") as file:
        json.dump(verdict, file)
