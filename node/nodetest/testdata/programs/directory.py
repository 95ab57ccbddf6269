"""Saves directories as Accelerate does. The last one of its first attempt is incomplete."""

import os

import torch

from common import Training, parse

args, training = parse(resume_from_checkpoint={}), Training()
source = args.resume_from_checkpoint
if source:
    files = {"model": "pytorch_model.bin", "optimizer": "optimizer.bin"}
    state = {key: torch.load(f"{source}/{name}") for key, name in files.items()}
    training.restore({**state, "epoch": int(source.rpartition("-")[2])})
for epoch in training.epochs():
    out = f"checkpoint-{epoch}"
    os.makedirs(out, exist_ok=True)
    torch.save(training.model.state_dict(), f"{out}/pytorch_model.bin")
    torch.save(training.optimizer.state_dict(), f"{out}/optimizer.bin")
    if source or epoch < 3:
        torch.save({"torch": torch.get_rng_state()}, f"{out}/random_states_0.pkl")
