"""A training that resumes only if it gets --resume, and forgets its best score."""

import argparse
import os
import sys
import time

import torch

SCORES = [0.2, 0.4, 0.9, 0.5, 0.6, 0.3, 0.7, 0.5, 0.8, 0.6]

parser = argparse.ArgumentParser()
parser.add_argument("--epochs", type=int, default=1)
parser.add_argument("--resume", default="")
args = parser.parse_args()

torch.manual_seed(0)
model = torch.nn.Linear(2, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)


def save(name, epoch):
    state = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "epoch": epoch}
    torch.save(state, name)


done = 0
if args.resume:
    state = torch.load(args.resume)
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    done = state["epoch"]

best = 0
for epoch in range(done + 1, args.epochs + 1):
    for _ in range(2):
        optimizer.zero_grad()
        model(torch.ones(2)).square().backward()
        optimizer.step()
        time.sleep(0.05)
    score = SCORES[epoch - 1]
    print(f"epoch {epoch}/{args.epochs} val_acc={score}", flush=True)
    if score > best:
        best = score
        save("best.pt", epoch)
    save("last.pt", epoch)
    if str(epoch) == os.environ.get("CRASH_AFTER"):
        sys.exit(1)

with open("weights.txt", "w") as file:
    print(model.weight.tolist(), file=file)
