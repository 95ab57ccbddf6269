"""Plain PyTorch, which overwrites its checkpoint in place and resumes if it finds one."""

import os

import torch
from torch.nn.functional import mse_loss

import common

train, val, test = common.splits()
model = common.network()
optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.1)
start, best, best_path = 0, float("inf"), None
os.makedirs("out", exist_ok=True)
if os.path.exists("out/checkpoint.pth"):
    state = torch.load("out/checkpoint.pth")
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    start, best, best_path = state["epoch"] + 1, state["best"], state["best_path"]

for epoch in range(start, common.EPOCHS):
    common.begin_epoch(epoch)
    for x, y in zip(train[0].split(16), train[1].split(16)):
        optimizer.zero_grad()
        mse_loss(model(x), y).backward()
        optimizer.step()
    loss = mse_loss(model(val[0]), val[1]).item()
    print(f"epoch {epoch} val_loss {loss:.4f}")
    if loss < best:
        best, best_path = loss, os.path.abspath(f"out/best-{epoch}.pth")
        torch.save(model.state_dict(), best_path)
    state = {"model": model.state_dict(), "optimizer": optimizer.state_dict()}
    torch.save({**state, "epoch": epoch, "best": best, "best_path": best_path}, "out/checkpoint.pth")

model.load_state_dict(torch.load(best_path))
common.report(best_path, mse_loss(model(test[0]), test[1]).item(), model)
