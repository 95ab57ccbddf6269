//go:build integration

package python

import "testing"

func TestPythonFileWithLightning(t *testing.T) {
	trains(t, "pytorch_lightning", "last.ckpt", `
import pytorch_lightning as pl
class Net(pl.LightningModule):
    def __init__(self):
        super().__init__(); self.layer = torch.nn.Linear(4, 1)
    def training_step(self, batch, _):
        loss = torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1]); self.log("loss", loss); return loss
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)
    def on_train_epoch_start(self):
        print("\nepoch", self.current_epoch + 1)
trainer = pl.Trainer(max_epochs=epochs, accelerator="cpu", logger=False, enable_checkpointing=False, enable_progress_bar=False, callbacks=[cvlab_run.lightning()])
trainer.fit(Net(), DataLoader(TensorDataset(x, y), 8), ckpt_path=cvlab_run.resume_from())
`)
}

func TestPythonFileWithHuggingFace(t *testing.T) {
	trains(t, "transformers", "checkpoint-8", `
import transformers
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__(); self.layer = torch.nn.Linear(4, 1)
    def forward(self, x, labels):
        out = self.layer(x); return {"loss": torch.nn.functional.mse_loss(out, labels), "logits": out}
class Say(transformers.TrainerCallback):
    def on_epoch_begin(self, args, state, control, **_):
        print("\nepoch", int(state.epoch or 0) + 1)
args = transformers.TrainingArguments("out", num_train_epochs=epochs, per_device_train_batch_size=8, save_strategy="epoch", logging_steps=1, report_to=[], disable_tqdm=True, use_cpu=True)
trainer = transformers.Trainer(Net(), args, train_dataset=[{"x": a, "labels": b} for a, b in zip(x, y)], callbacks=[cvlab_run.hugging_face(), Say()])
trainer.train(resume_from_checkpoint=cvlab_run.resume_from())
`)
}
