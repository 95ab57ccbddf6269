"""Trains in two processes, which are either spawned or each parse the command line."""

import os
import subprocess
import sys

import torch

from common import Training, parse


def train(rank, args):
    store = f"file://{os.environ['GATES']}/{args.start}-{os.environ['CVLAB_ATTEMPT']}"
    torch.distributed.init_process_group("gloo", store, rank=rank, world_size=2)
    training = Training()
    if args.resume:
        training.restore(torch.load(args.resume))
    epochs = [None, None]
    torch.distributed.all_gather_object(epochs, training.epoch)
    assert epochs[0] == epochs[1], "only one rank has resumed"
    for _ in training.epochs() if rank == 0 else ():
        torch.save(training.state(), "last.pt")


if __name__ == "__main__":
    if "exec" in sys.argv and "RANK" not in os.environ:
        command = [sys.executable, *sys.argv]
        ranks = [subprocess.Popen(command, env={**os.environ, "RANK": r}) for r in "01"]
        sys.exit(max(rank.wait() for rank in ranks))
    args = parse(resume={}, start={})
    if args.start == "exec":
        train(int(os.environ["RANK"]), args)
    else:
        torch.multiprocessing.spawn(train, (args,), nprocs=2)
