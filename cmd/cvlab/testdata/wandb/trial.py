"""Each trial is worse than the one before. From the fourth on, it waits to be stopped."""

import os
import threading

import wandb

number = int(os.environ["CVLAB_EXPERIMENT"]) - int(os.environ["FIRST"])
wandb.init()
for epoch in range(4):
    wandb.log({"val/acc": 0.8 - number / 10 + epoch / 100}, step=epoch)
if number >= 3:
    threading.Event().wait()
