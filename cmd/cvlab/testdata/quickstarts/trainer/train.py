"""The Hugging Face Trainer without a tracker. Its argument selects one of the usual ways to save."""

import sys

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments

import study


class Classifier(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.network = study.network()

    def forward(self, x, labels):
        logits = self.network(x)
        return {"loss": torch.nn.functional.cross_entropy(logits, labels), "logits": logits}


class Linger(TrainerCallback):
    def on_epoch_begin(self, args, state, control, **kwargs):
        study.linger(round(state.epoch))


def rows(x, y):
    return [{"x": point, "labels": label} for point, label in zip(x, y)]


def compute_metrics(prediction):
    return {"accuracy": (prediction.predictions.argmax(-1) == prediction.label_ids).mean()}


BEST = {"save_strategy": "epoch", "load_best_model_at_end": True, "metric_for_best_model": "accuracy"}
SAVES = {"each-epoch": BEST, "best-only": {**BEST, "save_total_limit": 1}, "default": {}}
saves = SAVES[sys.argv[1] if sys.argv[1:] else "each-epoch"]

args = TrainingArguments(
    output_dir="classifier",
    learning_rate=0.03,
    num_train_epochs=study.EPOCHS,
    eval_strategy="epoch",
    per_device_train_batch_size=16,
    per_device_eval_batch_size=2,  # the evaluation has the longer progress bar
    **saves,
)
trainer = Trainer(
    model=Classifier(),
    args=args,
    train_dataset=rows(*study.training()),
    eval_dataset=rows(*study.validation(overfits=bool(saves))),
    compute_metrics=compute_metrics,
    callbacks=[Linger],
)
trainer.train()
accuracies = [row["eval_accuracy"] for row in trainer.state.log_history if "eval_accuracy" in row]
last = f"classifier/checkpoint-{trainer.state.global_step}"
study.report(accuracies, trainer.state.best_model_checkpoint or last)
