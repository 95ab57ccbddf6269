"""A training that resumes by itself, saves every other epoch, and forgets its best score.

With the argument "wait", each attempt but the last waits somewhere to be interrupted.
"""

import os
import signal
import sys
import time
from pathlib import Path

import torch

SCORES = [0.2, 0.4, 0.9, 0.5, 0.6, 0.3, 0.7, 0.5, 0.8, 0.6]
ATTEMPT = int(os.environ["CVLAB_ATTEMPT"])
GATES = Path(os.environ["GATES"])
RUN = os.environ["CVLAB_EXPERIMENT"]

model = torch.nn.Linear(2, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)


def save(name, epoch):
    state = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "epoch": epoch}
    torch.save(state, name)


def wait(epoch):
    (GATES / f"at-{RUN}-{ATTEMPT}").touch()
    while GATES.exists():
        if ATTEMPT == 1:  # a pause waits for the next save
            save("last.pt", epoch)
        if (GATES / f"{RUN}-cut").exists():
            os.kill(int(os.environ["SUPERVISOR"]), signal.SIGKILL)
            os.kill(os.getpid(), signal.SIGKILL)
        time.sleep(1.5 if ATTEMPT == 1 else 0.05)
    sys.exit(1)


done = 0
if os.path.exists("last.pt"):
    state = torch.load("last.pt")
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    done = state["epoch"]

best = 0
for epoch in range(done + 1, len(SCORES) + 1):
    model(torch.ones(2)).backward()
    optimizer.step()
    time.sleep(0.1)  # the rest of the epoch
    optimizer.step()
    score = SCORES[epoch - 1]
    print(f"epoch {epoch}/{len(SCORES)} val_acc={score}", flush=True)
    if score > best:
        best = score
        save("best.pt", epoch)
    if epoch % 2 == 0:
        save("last.pt", epoch)
    if "wait" in sys.argv and (ATTEMPT, epoch) in [(1, 4), (2, 7), (3, 9)]:
        wait(epoch)
