"""Trains with a real framework, without any code that resumes."""

import os

import torch

from common import EPOCHS, begin, parse

args = parse(use={}, resume_from_checkpoint={})
torch.manual_seed(0)
points = [{"x": x} for x in torch.rand(8, 3)]


class Model(torch.nn.Linear):
    def forward(self, x):
        return {"loss": super().forward(x).square().mean()}


model = Model(3, 1)
if args.use == "lightning":
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def on_train_epoch_start(self):
            begin(self.current_epoch + 1)

        def training_step(self, batch):
            return self.model(**batch)

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters(), lr=0.1)

    lightning.Trainer(max_epochs=EPOCHS).fit(Module(), torch.utils.data.DataLoader(points, 4))
elif args.use == "transformers":
    import transformers

    class Epochs(transformers.TrainerCallback):
        def on_epoch_begin(self, args, state, control, **_):
            begin(state.global_step + 1)

    options = transformers.TrainingArguments("out", num_train_epochs=EPOCHS, save_strategy="epoch")
    transformers.Trainer(model, options, train_dataset=points, callbacks=[Epochs()]).train()
else:
    import accelerate

    accelerator, source = accelerate.Accelerator(), args.resume_from_checkpoint
    model, optimizer = accelerator.prepare(model, torch.optim.Adam(model.parameters(), lr=0.1))
    if source:
        accelerator.load_state(source)
    for epoch in range(int(os.path.basename(source or "0")) + 1, EPOCHS + 1):
        begin(epoch)
        optimizer.zero_grad()
        accelerator.backward(model(**points[epoch])["loss"])
        optimizer.step()
        print(f"Epoch {epoch}/{EPOCHS}")
        accelerator.save_state(f"out/{epoch}")
print("weights", model.weight.detach().numpy().tobytes().hex())
