"""The parts of Lightning's Trainer that cvlab uses."""

import io
import pathlib

import torch


class Trainer:
    max_steps, max_epochs, global_step, current_epoch, checkpoint_callback = -1, 6, 0, 0, None

    def fit(self, training, ckpt_path=None):
        self.training = training
        if ckpt_path:
            training.restore(torch.load(ckpt_path))
        self.global_step = self.current_epoch = training.epoch
        for self.global_step in training.epochs():
            self.current_epoch = self.global_step
            self.save_checkpoint(f"step={self.global_step}.ckpt")

    def save_checkpoint(self, filepath):
        buffer = io.BytesIO()
        torch.save(self.training.state(), buffer)
        pathlib.Path(filepath).write_bytes(buffer.getvalue())
