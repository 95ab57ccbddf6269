"""With --resume, starts from other weights, and would overwrite its checkpoint."""

import os
import signal

import torch

from common import Training, begin, parse

args, training = parse(resume={"action": "store_true"}), Training()
if args.resume:
    training.model.load_state_dict(torch.nn.Linear(3, 1).state_dict())
    for request in signal.SIGUSR1, signal.SIGTERM:
        signal.signal(request, lambda *_: begin("saved-on-request"))
elif os.path.exists("last.pt"):
    assert torch.load("last.pt")["epoch"] == 3, "the checkpoint was not restored"
for _ in training.epochs(interrupted=not args.resume):
    if args.resume:
        begin("overwritten")
    torch.save(training.state(), "last.pt")
