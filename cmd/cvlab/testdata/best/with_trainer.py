"""The Hugging Face Trainer with TensorBoard, at the learning rate of the argument."""

import os
import sys

import torch
import transformers

import common


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.net = common.network()

    def forward(self, x, labels):
        logits = self.net(x)
        return {"loss": torch.nn.functional.mse_loss(logits, labels), "logits": logits}


train, val, test = ([{"x": x, "labels": y} for x, y in zip(*split)] for split in common.splits())
args = transformers.TrainingArguments(
    "out", num_train_epochs=common.EPOCHS, per_device_train_batch_size=16, learning_rate=float(sys.argv[1]), optim="sgd",
    lr_scheduler_type="constant", max_grad_norm=0, eval_strategy="epoch", save_strategy="epoch", logging_steps=2,
    load_best_model_at_end=True, seed=5, use_cpu=True, report_to=["tensorboard"],
)
trainer = transformers.Trainer(Model(), args, train_dataset=train, eval_dataset=val)
trainer.train()
trainer.evaluate(test, metric_key_prefix="test")
trainer.save_state()
step, row = trainer.state.best_global_step, {}
for logged in trainer.state.log_history:
    if logged["step"] == step:
        row.update(logged)
common.report(
    metric="eval_loss", value=trainer.state.best_metric, step=step, epoch=row["epoch"],
    row={k: row[k] for k in ("loss", "eval_loss")}, checkpoint=os.path.basename(trainer.state.best_model_checkpoint),
)
