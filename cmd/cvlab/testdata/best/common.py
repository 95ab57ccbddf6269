"""The data, model and report that the training scripts share. Nothing here knows of cvlab."""

import json

import torch

EPOCHS = 8


def splits():
    """Returns training, validation and test data.

    Training overshoots the validation's rule, so the run and the epoch with the lowest training loss
    are not the ones with the best validation score. The test data prefer yet another epoch.
    """
    generator = torch.Generator().manual_seed(5)
    result = []
    for size, slope in (64, 4.0), (128, 1.0), (128, 2.0):
        x = torch.randn(size, 6, generator=generator)
        result.append((x, x[:, :1] * slope))
    return result


def network():
    torch.manual_seed(5)
    return torch.nn.Linear(6, 1)


def report(**best):
    """Saves the framework's own verdict under a name that is not read for metrics."""
    with open("verdict", "w") as f:
        json.dump(best, f)
