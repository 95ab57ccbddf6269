"""Lightning with two loggers, at the learning rate of the argument."""

import os
import sys

import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.loggers import CSVLogger, TensorBoardLogger
from torch.nn.functional import mse_loss
from torch.utils.data import DataLoader, TensorDataset

import common


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.net, self.seen = common.network(), {}

    def training_step(self, batch, _):
        loss = mse_loss(self.net(batch[0]), batch[1])
        self.log("loss", loss)
        self.log("train_mse", loss, on_step=False, on_epoch=True)
        return loss

    def validation_step(self, batch, _):
        self.log("val_loss", mse_loss(self.net(batch[0]), batch[1]))

    def test_step(self, batch, _):
        self.log("test_loss", mse_loss(self.net(batch[0]), batch[1]))

    def on_train_epoch_end(self):
        self.seen[self.current_epoch] = {k: float(self.trainer.callback_metrics[k]) for k in ("train_mse", "val_loss")}

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=float(sys.argv[1]))


train, val, test = (DataLoader(TensorDataset(*split), 16) for split in common.splits())
best, module = ModelCheckpoint("out", monitor="val_loss"), Module()
trainer = lightning.Trainer(
    max_epochs=common.EPOCHS, accelerator="cpu", callbacks=[best], log_every_n_steps=3, logger=[CSVLogger("csv"), TensorBoardLogger("tb")]
)
trainer.fit(module, train, val)
trainer.test(module, test, ckpt_path="best")
saved = torch.load(best.best_model_path, weights_only=False)
# Lightning logs an epoch's metrics at the index of its last step, and names checkpoints by the count.
common.report(
    metric="val_loss", value=float(best.best_model_score), step=saved["global_step"] - 1, epoch=saved["epoch"],
    row=module.seen[saved["epoch"]], checkpoint=os.path.basename(best.best_model_path),
)
