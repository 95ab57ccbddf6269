"""Two processes each start a W&B run, and one starts a worker that logs to its run."""

import multiprocessing
import os

import wandb


def train(rank: int) -> None:
    os.environ["RANK"] = str(rank)
    with wandb.init() as run:
        run.log({"loss": rank + 1})
        if rank == 0:
            worker = multiprocessing.get_context("spawn").Process(target=evaluate, args=(run,))
            worker.start()
            worker.join()


def evaluate(run: wandb.Run) -> None:
    run.log({"loss": 0.5})


if __name__ == "__main__":
    for rank in (1, 0):
        process = multiprocessing.Process(target=train, args=(rank,))
        process.start()
        process.join()
