"""The parts of transformers' Trainer that cvlab uses."""

import json
import os
import pathlib
import types

import torch


class Trainer:
    def __init__(self, training):
        self.training, self.state = training, types.SimpleNamespace(global_step=0)

    def train(self, resume_from_checkpoint=None):
        if resume_from_checkpoint:
            self.training.restore(torch.load(f"{resume_from_checkpoint}/optimizer.pt"))
        self.state.global_step = self.training.epoch
        for step in self.training.epochs():
            os.makedirs(f"checkpoint-{step}")
            torch.save(self.training.state(), f"checkpoint-{step}/optimizer.pt")
            pathlib.Path(f"checkpoint-{step}/trainer_state.json").write_text(json.dumps({}))
