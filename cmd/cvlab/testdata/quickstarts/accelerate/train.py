"""A training loop under "accelerate launch", which saves its state in each epoch."""

import torch
from accelerate import Accelerator
from torch.utils.data import DataLoader, TensorDataset

import study

accelerator = Accelerator()
model = study.network()
model, optimizer, train_loader, eval_loader = accelerator.prepare(
    model,
    torch.optim.SGD(model.parameters(), lr=0.05),
    DataLoader(TensorDataset(*study.training()), batch_size=16),
    DataLoader(TensorDataset(*study.validation(overfits=True)), batch_size=16),
)

accuracies = []
for epoch in range(study.EPOCHS):
    study.linger(epoch)
    model.train()
    for x, y in train_loader:
        accelerator.backward(torch.nn.functional.cross_entropy(model(x), y))
        optimizer.step()
        optimizer.zero_grad()

    model.eval()
    correct = 0
    for x, y in eval_loader:
        with torch.no_grad():
            predictions, labels = accelerator.gather_for_metrics((model(x).argmax(-1), y))
        correct += (predictions == labels).sum().item()
    accuracies.append(correct / len(eval_loader.dataset))
    accelerator.print(f"epoch {epoch}:", {"accuracy": accuracies[-1]})
    accelerator.save_state(f"epoch_{epoch}")

accelerator.end_training()
study.report(accuracies, f"epoch_{accuracies.index(max(accuracies))}")
