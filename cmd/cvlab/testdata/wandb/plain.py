"""Logs only to W&B. With GATE set, it waits for that file before it finishes."""

import os
import time

import numpy as np
import wandb


def image() -> wandb.Image:
    return wandb.Image(np.random.randint(255, size=(8, 8, 3), dtype="uint8"))


wandb.login()
run = wandb.init(project="vision", name="plain", config={"lr": 1e-5, "layers": [2, 3]})
run.define_metric("val/*", step_metric="epoch")
for epoch in range(3):
    wandb.log({"val/acc": np.float32(0.5 + epoch / 10)}, commit=False)
    wandb.log({"epoch": 10 + epoch, "train": {"loss": 1 / (epoch + 1)}, "pred": image(), "batch": [image(), image()]})
run.summary["test/acc"] = 0.25
run.log({"lr": 0.125}, step=40)
while not os.path.exists(os.environ.get("GATE", ".")):
    time.sleep(0.05)
wandb.finish()
