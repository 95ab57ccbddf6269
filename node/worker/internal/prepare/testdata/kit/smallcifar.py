"""Write a CIFAR-10 dataset of a few random images, in the format that torchvision reads."""

import os
import pickle
import sys

import numpy

folder = os.path.join(sys.argv[1], "cifar-10-batches-py")
os.makedirs(folder)
dice = numpy.random.default_rng(1)
for name in [f"data_batch_{i}" for i in range(1, 6)] + ["test_batch"]:
    batch = {"data": dice.integers(0, 256, (20, 3072), dtype=numpy.uint8), "labels": [i % 10 for i in range(20)]}
    with open(os.path.join(folder, name), "wb") as file:
        pickle.dump(batch, file)
with open(os.path.join(folder, "batches.meta"), "wb") as file:
    pickle.dump({"label_names": [str(i) for i in range(10)]}, file)
