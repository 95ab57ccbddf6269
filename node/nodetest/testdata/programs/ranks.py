"""Trains in two processes, which are started in one of several ways."""

import os
import signal
import subprocess
import sys

import torch

from common import Training, parse


def train(rank, args):
    names = [os.environ[name] for name in ("GATES", "CVLAB_EXPERIMENT", "CVLAB_ATTEMPT")]
    store = "file://{}/ranks-{}-{}".format(*names)
    torch.distributed.init_process_group("gloo", store, rank=rank, world_size=2)
    training = Training()
    if args.resume and rank != args.forgetful:
        training.restore(torch.load(args.resume))
    if rank > 0:  # before rank 0 can be interrupted
        training.step()
    epochs = [None, None]
    torch.distributed.all_gather_object(epochs, training.epoch - rank)
    assert epochs[0] == epochs[1] or args.forgetful, "only one rank has resumed"
    if args.resume and rank == args.forgetful:
        signal.pause()  # as if it waited for another rank, until cvlab stops it
    if rank > 0:
        os._exit(0)  # Gloo's threads can abort an interpreter that exits right after a collective
    for _ in training.epochs():
        torch.save(training.state(), "last.pt")


def start(*arguments, **variables):
    return subprocess.Popen([sys.executable, *sys.argv, *arguments], env={**os.environ, **variables})


if __name__ == "__main__":
    is_launcher = "RANK" not in os.environ and "--rank" not in sys.argv
    if "exec" in sys.argv and is_launcher:
        sys.exit(max(rank.wait() for rank in [start(RANK=r) for r in "01"]))
    if "numbered" in sys.argv and is_launcher:
        sys.exit(max(rank.wait() for rank in [start("--rank", r) for r in "01"]))
    number = {"type": int, "default": os.environ.get("RANK", 0)}
    args = parse(resume={}, start={}, rank=number, forgetful={"type": int}, job={})
    if args.start == "spawn":
        torch.multiprocessing.spawn(train, (args,), nprocs=2)
    elif args.start == "child" and is_launcher:  # as Lightning does with Hydra
        with start("--job", f"process {os.getpid()}", RANK="1"):
            train(0, args)
    else:
        train(args.rank, args)
