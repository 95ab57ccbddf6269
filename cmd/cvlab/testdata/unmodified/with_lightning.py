"""Lightning with ckpt_path="last", or with cvlab's helper if the argument is "helper"."""

import sys

import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.loggers import CSVLogger
from torch.nn.functional import mse_loss
from torch.utils.data import DataLoader, TensorDataset

import common


class Module(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.net = common.network()

    def on_train_epoch_start(self):
        common.begin_epoch(self.current_epoch)

    def training_step(self, batch, _):
        return mse_loss(self.net(batch[0]), batch[1])

    def validation_step(self, batch, _):
        self.log("val_loss", mse_loss(self.net(batch[0]), batch[1]))

    def test_step(self, batch, _):
        self.log("test_loss", mse_loss(self.net(batch[0]), batch[1]))

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.02, momentum=0.1)


train, val, test = (DataLoader(TensorDataset(*split), 16) for split in common.splits())
best = ModelCheckpoint("out", "best-{epoch}", monitor="val_loss")
callbacks, resume = [best, ModelCheckpoint("out", save_last="link")], "last"
if sys.argv[1:] == ["helper"]:
    import cvlab_run

    callbacks, resume = [best, cvlab_run.lightning()], cvlab_run.resume_from()
trainer = lightning.Trainer(
    max_epochs=common.EPOCHS, accelerator="cpu", callbacks=callbacks, logger=CSVLogger("logs"), enable_progress_bar=False
)
module = Module()
trainer.fit(module, train, val, ckpt_path=resume)
score = trainer.test(module, test, ckpt_path=best.best_model_path)[0]["test_loss"]
common.report(best.best_model_path, score, module)
