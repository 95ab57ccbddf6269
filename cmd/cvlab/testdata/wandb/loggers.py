"""Trains with Lightning's WandbLogger, and then with the Trainer's report_to="wandb"."""

import lightning
import torch
import transformers
import wandb

rows = [{"x": x, "labels": x.sum(0, keepdim=True)} for x in torch.rand(16, 2)]


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.net = torch.nn.Linear(2, 1)

    def forward(self, x, labels):
        return {"loss": torch.nn.functional.mse_loss(self.net(x), labels)}

    def training_step(self, batch):
        self.log("train_mse", loss := self(**batch)["loss"])
        return loss

    def validation_step(self, batch):
        self.log("val_mse", self(**batch)["loss"])

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)


loader = torch.utils.data.DataLoader(rows, batch_size=4)
logger = lightning.pytorch.loggers.WandbLogger(project="vision")
lightning.Trainer(max_epochs=3, logger=logger, log_every_n_steps=2, accelerator="cpu", enable_checkpointing=False).fit(Model(), loader, loader)
wandb.log({"tensor": torch.tensor(0.5, requires_grad=True) * 3})
wandb.finish()

args = transformers.TrainingArguments(
    "out", num_train_epochs=2, per_device_train_batch_size=4, eval_strategy="epoch", save_strategy="no", logging_steps=2,
    use_cpu=True, report_to="wandb",
)
transformers.Trainer(Model(), args, train_dataset=rows, eval_dataset=rows).train()
