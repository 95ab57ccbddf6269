"""Trains a small model as one of several ranks and prints the result. Peers are found through the environment."""
import os

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
rank, ranks = dist.get_rank(), dist.get_world_size()
torch.manual_seed(rank)  # ranks start with different weights and samples, so only averaging makes them agree
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(8, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=0.05)
for _ in range(20):
    x = torch.rand(16, 8)
    optimizer.zero_grad()
    torch.nn.functional.mse_loss(model(x), x.sum(1, keepdim=True)).backward()
    optimizer.step()
weights = [None] * ranks
dist.all_gather_object(weights, [round(float(w), 6) for w in torch.cat([p.detach().flatten() for p in model.parameters()])])
if rank == 0:
    print(f"world size {ranks}, {len({str(w) for w in weights})} model, W&B {os.environ.get('WANDB_MODE', 'on')}", flush=True)
else:
    print(f"rank {rank} of {ranks}, W&B {os.environ.get('WANDB_MODE', 'on')}", flush=True)
dist.barrier()
# gloo's threads may still free tensors while the interpreter shuts down, and PyTorch then aborts the process.
os._exit(0)
