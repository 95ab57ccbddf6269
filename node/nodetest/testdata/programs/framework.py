"""Trains with a simulated framework. It ignores its own option, as many such scripts do."""

import os
import sys

from common import Training, parse

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "simulated"))
args = parse(use={}, resume_from_checkpoint={})
if args.use == "lightning":
    from lightning.pytorch.trainer.trainer import Trainer

    Trainer().fit(Training())
elif args.use == "transformers":
    from transformers.trainer import Trainer

    Trainer(Training()).train()
else:
    from ultralytics.engine.trainer import BaseTrainer

    BaseTrainer(overrides={"epochs": 6}).train(Training())
