"""The Hugging Face Trainer with get_last_checkpoint, or with cvlab's helper if the argument is "helper"."""

import os
import sys

import torch
import transformers
from transformers.trainer_utils import get_last_checkpoint

import common


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.net = common.network()

    def forward(self, x, labels):
        logits = self.net(x)
        return {"loss": torch.nn.functional.mse_loss(logits, labels), "logits": logits}


class Epochs(transformers.TrainerCallback):
    def on_epoch_begin(self, args, state, control, **_):
        common.begin_epoch(round(state.epoch or 0))


train, val, test = ([{"x": x, "labels": y} for x, y in zip(*split)] for split in common.splits())
callbacks, resume = [Epochs()], get_last_checkpoint("out") if os.path.isdir("out") else None
if sys.argv[1:] == ["helper"]:
    import cvlab_run

    callbacks, resume = [Epochs(), cvlab_run.hugging_face()], cvlab_run.resume_from()
args = transformers.TrainingArguments(
    "out", num_train_epochs=common.EPOCHS, per_device_train_batch_size=16, learning_rate=0.02, optim="sgd",
    lr_scheduler_type="constant", max_grad_norm=0, eval_strategy="epoch", save_strategy="epoch", save_total_limit=2,
    load_best_model_at_end=True, seed=5, use_cpu=True, report_to=[], disable_tqdm=True,
)
trainer = transformers.Trainer(Model(), args, train_dataset=train, eval_dataset=val, callbacks=callbacks)
trainer.train(resume_from_checkpoint=resume)
common.report(trainer.state.best_model_checkpoint, trainer.evaluate(test)["eval_loss"], trainer.model)
