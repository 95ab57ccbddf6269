"""Trains in two processes, which are started in one of several ways."""

import os
import subprocess
import sys

import torch

from common import EPOCHS, Training, parse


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
    if args.rank_1_saves:
        train_together(rank, training, args.rank_1_saves)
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


def train_together(rank, training, name):
    """Rank 1 saves after rank 0, with other content."""
    if rank == 0:
        for _ in training.epochs():
            torch.save(training.state(), "last.pt")
            torch.distributed.barrier()
            torch.distributed.barrier()
    while training.epoch < (3 if os.environ["CVLAB_ATTEMPT"] == "1" else EPOCHS):
        training.step()
        torch.distributed.barrier()
        torch.save({**training.state(), "rank": "1"}, name)
        torch.distributed.barrier()
    sys.stdout.flush()
    os._exit(0)


def start(*arguments, **variables):
    return subprocess.Popen([sys.executable, *sys.argv, *arguments], env={**os.environ, **variables})


if __name__ == "__main__":
    is_launcher = "RANK" not in os.environ and "--rank" not in sys.argv
    if "exec" in sys.argv and is_launcher:
        sys.exit(max(abs(rank.wait()) for rank in [start(RANK=r) for r in "01"]))
    if "numbered" in sys.argv and is_launcher:
        sys.exit(max(rank.wait() for rank in [start("--rank", r) for r in "01"]))
    number = {"type": int, "default": os.environ.get("RANK", 0)}
    a_rank = {"type": int}
    args = parse(
        resume={}, start={}, rank=number, forgetful=a_rank, stale=a_rank, job={}, rank_1_saves={}
    )
    if args.start == "spawn":
        torch.multiprocessing.spawn(train, (args,), nprocs=2)
    elif args.start == "child" and is_launcher:  # as Lightning does with Hydra
        with start("--job", f"process {os.getpid()}", RANK="1"):
            train(0, args)
    else:
        train(args.rank, args)
