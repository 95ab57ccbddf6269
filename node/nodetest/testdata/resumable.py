"""A training that overwrites last.pt after each epoch, and resumes from it. It knows nothing of cvlab.

An epoch takes two seconds while the file $SLOW exists.
"""

import hashlib
import os
import time

import torch

EPOCHS = 200

torch.set_num_threads(1)
torch.manual_seed(1)
x = torch.rand(64, 8)
y = x.sum(1, keepdim=True)
model = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.Dropout(0.1), torch.nn.Linear(32, 1))
velocity = [torch.zeros_like(p) for p in model.parameters()]
start = 0
if os.path.exists("last.pt"):
    state = torch.load("last.pt")
    model.load_state_dict(state["model"])
    torch.set_rng_state(state["rng"])
    start, velocity = state["epoch"], state["velocity"]

for epoch in range(start + 1, EPOCHS + 1):
    for batch in torch.randperm(len(x)).split(32):
        loss = torch.nn.functional.mse_loss(model(x[batch]), y[batch])
        model.zero_grad()
        loss.backward()
        with torch.no_grad():
            for p, v in zip(model.parameters(), velocity):
                p -= 0.01 * v.mul_(0.9).add_(p.grad)
    if os.path.exists(os.environ["SLOW"]):
        time.sleep(2)
    print(f"Epoch {epoch}/{EPOCHS} loss={loss.item():.6f}", flush=True)
    torch.save({"model": model.state_dict(), "velocity": velocity, "rng": torch.get_rng_state(), "epoch": epoch}, "last.pt")

print("weights", hashlib.sha256(repr([p.tolist() for p in model.parameters()]).encode()).hexdigest())
