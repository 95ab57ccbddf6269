"""Plain PyTorch: it prints its values, and saves the weights at the end."""

import torch
from torch.utils.data import DataLoader, TensorDataset

import study

train_loader = DataLoader(TensorDataset(*study.training()), batch_size=16)
test_loader = DataLoader(TensorDataset(*study.validation(overfits=False)), batch_size=16)
device = "cuda" if torch.cuda.is_available() else "cpu"
print(f"Using {device} device")
model = study.network().to(device)
print(model)
criterion = torch.nn.CrossEntropyLoss()
optimizer = torch.optim.SGD(model.parameters(), lr=0.05)

accuracies = []
for epoch in range(study.EPOCHS):
    print(f"Epoch {epoch + 1}\n{'-' * 30}")
    study.linger(epoch)
    model.train()
    for batch, (x, y) in enumerate(train_loader):
        loss = criterion(model(x.to(device)), y.to(device))
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        if batch % 5 == 0:
            print(f"loss: {loss.item():>7f}  [{(batch + 1) * len(x):>5d}/{len(train_loader.dataset):>5d}]")

    model.eval()
    total, correct = 0, 0
    with torch.no_grad():
        for x, y in test_loader:
            scores = model(x.to(device)).cpu()
            total += criterion(scores, y).item()
            correct += (scores.argmax(1) == y).sum().item()
    accuracies.append(100 * correct / len(test_loader.dataset))
    print(f"Test Error: \n Accuracy: {accuracies[-1]:>0.1f}%, Avg loss: {total / len(test_loader):>8f} \n")

torch.save(model.state_dict(), "model.pth")
print("Saved the model to model.pth")
study.report(accuracies, "model.pth")
