"""Saves to the directory in --output_dir.

With --fault best it also keeps a best checkpoint, but forgets its score. With --fault early it
ignores --resume, and saves before its first step. With --fault second its second attempt fails.
"""

import os
import shutil
import sys

import torch

from common import Training, parse

args, training, best = parse(resume={}, output_dir={}, fault={}), Training(), 0
last = f"{args.output_dir}/last.pt"
if args.fault == "early":
    torch.save(training.state(), last)
elif args.resume:
    training.restore(torch.load(args.resume))
for epoch in training.epochs():
    torch.save(training.state(), last)
    score = 1 - abs(epoch - 2) / 10
    if args.fault == "best" and score > best:
        best = score
        shutil.copyfile(last, f"{args.output_dir}/best.pt")
    if args.fault == "second" and os.environ["CVLAB_ATTEMPT"] == "2":
        sys.exit("interrupted")
