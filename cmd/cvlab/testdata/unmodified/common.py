"""The data, model and report that the training scripts share. Nothing here knows of cvlab."""

import hashlib
import json
import os
import time

import torch

EPOCHS = 9


def splits():
    """Returns training, validation and test data.

    The training labels follow a shifted rule, so the validation loss is lowest in an early epoch.
    """
    generator = torch.Generator().manual_seed(5)
    result = []
    for size, shift in (64, 1.0), (128, 0.0), (128, 0.0):
        x = torch.randn(size, 6, generator=generator)
        result.append((x, x[:, :1] * (1 + 3 * shift)))
    return result


def network():
    torch.manual_seed(5)
    return torch.nn.Linear(6, 1)


def begin_epoch(epoch):
    """Records that an epoch begins, and waits while the test holds that epoch back."""
    gates = os.environ["GATES"]
    with open(os.path.join(gates, "epochs"), "a") as f:
        f.write(f"{epoch}\n")
    while os.path.exists(os.path.join(gates, str(epoch))):
        time.sleep(0.05)


def report(best, score, model):
    weights = b"".join(p.detach().numpy().tobytes() for p in model.parameters())
    result = {"best": os.path.relpath(best), "score": float(score), "weights": hashlib.sha256(weights).hexdigest()}
    print("\nRESULT", json.dumps(result))
