"""Trains in two processes, which are started in one of several ways."""

import os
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
        training.restore(torch.load("first.pt" if rank == args.stale else args.resume))
    epochs = [None, None]
    torch.distributed.all_gather_object(epochs, training.epoch)
    assert epochs[0] == epochs[1] or args.forgetful or args.stale, "only one rank has resumed"
    if rank > 0:
        training.step()
        torch.distributed.barrier()
        os._exit(0)  # Gloo's threads can abort an interpreter that exits right after a collective
    for passes, epoch in enumerate(training.epochs()):
        if epoch == 1:
            torch.save(training.state(), "first.pt")
        torch.save(training.state(), "last.pt")
        if passes == 0:  # the other rank takes its step before this one can be interrupted
            torch.distributed.barrier()


def start(*arguments, **variables):
    return subprocess.Popen([sys.executable, *sys.argv, *arguments], env={**os.environ, **variables})


if __name__ == "__main__":
    is_launcher = "RANK" not in os.environ and "--rank" not in sys.argv
    if "exec" in sys.argv and is_launcher:
        sys.exit(max(rank.wait() for rank in [start(RANK=r) for r in "01"]))
    if "numbered" in sys.argv and is_launcher:
        sys.exit(max(rank.wait() for rank in [start("--rank", r) for r in "01"]))
    number = {"type": int, "default": os.environ.get("RANK", 0)}
    a_rank = {"type": int}
    args = parse(resume={}, start={}, rank=number, forgetful=a_rank, stale=a_rank, job={})
    if args.start == "spawn":
        torch.multiprocessing.spawn(train, (args,), nprocs=2)
    elif args.start == "child" and is_launcher:  # as Lightning does with Hydra
        with start("--job", f"process {os.getpid()}", RANK="1"):
            train(0, args)
    else:
        train(args.rank, args)
