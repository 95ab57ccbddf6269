"""Saves two checkpoints of a training run, one epoch apart: finetune.py DIRECTORY frozen|all"""
import os
import sys

import torch
import torchvision

into, trains = sys.argv[1:]
torch.manual_seed(1)
model = torchvision.models.resnet50(num_classes=10)
if trains == "frozen":
    for name, p in model.named_parameters():
        p.requires_grad = name.startswith("fc.")
optimizer = torch.optim.AdamW((p for p in model.parameters() if p.requires_grad), lr=1e-3)
for epoch in (1, 2):
    for _ in range(4):
        loss = torch.nn.functional.cross_entropy(model(torch.randn(8, 3, 64, 64)), torch.randint(10, (8,)))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    os.makedirs(f"{into}/{epoch}")
    torch.save({"model": model.state_dict(), "optimizer": optimizer.state_dict(), "epoch": epoch}, f"{into}/{epoch}/last.pt")
