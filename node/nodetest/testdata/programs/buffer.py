"""Saves a nested state through a buffer, and takes trailing arguments as overrides."""

import argparse
import io
import pathlib

import torch

from common import Training

parser = argparse.ArgumentParser()
parser.add_argument("--resume")
parser.add_argument("overrides", nargs=argparse.REMAINDER)
args, training = parser.parse_args(), Training()
assert args.overrides == ["LR", "1"]
if args.resume:
    training.restore(torch.load(args.resume)["trainer"][0])
for _ in training.epochs():
    buffer = io.BytesIO()
    torch.save({"trainer": [training.state()]}, buffer)
    pathlib.Path("model.pth").write_bytes(buffer.getvalue())
    torch.save({"model": training.model.state_dict(), "opt": {"lr": 1}}, "export.pth")
