"""Lightning with its default logger, progress bar and checkpoint."""

import lightning
import torch
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

import study

losses = []


class Classifier(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.network = study.network()

    def training_step(self, batch, index):
        if index == 0:
            study.linger(self.current_epoch)
        loss = cross_entropy(self.network(batch[0]), batch[1])
        self.log("train_loss", loss)
        return loss

    def validation_step(self, batch, index):
        self.log("val_loss", cross_entropy(self.network(batch[0]), batch[1]))

    def on_train_epoch_end(self):
        losses.append(self.trainer.callback_metrics["val_loss"])

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), lr=0.005)


train_loader = DataLoader(TensorDataset(*study.training()), batch_size=4)
val_loader = DataLoader(TensorDataset(*study.validation(overfits=False)), batch_size=16)
trainer = lightning.Trainer(max_epochs=study.EPOCHS)
trainer.fit(Classifier(), train_loader, val_loader)
study.report(losses, trainer.checkpoint_callback.best_model_path)
