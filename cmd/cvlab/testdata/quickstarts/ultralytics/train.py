"""Ultralytics with its default logs, plots and checkpoints, on drawn squares."""

import csv
import pathlib
import random

from PIL import Image, ImageDraw
from ultralytics import YOLO

import study

SIZE = 64


def draw(split, count):
    images, labels = pathlib.Path("squares/images", split), pathlib.Path("squares/labels", split)
    images.mkdir(parents=True)
    labels.mkdir(parents=True)
    for i in range(count):
        side = random.randint(28, 40)
        left, top = random.randint(0, SIZE - side), random.randint(0, SIZE - side)
        image = Image.new("RGB", (SIZE, SIZE))
        ImageDraw.Draw(image).rectangle((left, top, left + side, top + side), "white")
        image.save(images / f"{i}.png")
        box = (left + side / 2, top + side / 2, side, side)
        (labels / f"{i}.txt").write_text("0 " + " ".join(str(n / SIZE) for n in box))


random.seed(0)
draw("train", 96)
draw("val", 16)
pathlib.Path("squares/squares.yaml").write_text("train: images/train\nval: images/val\nnames: [square]\n")

model = YOLO("yolo11n.yaml")
model.add_callback("on_train_epoch_start", lambda trainer: study.linger(trainer.epoch))
# Without pretrained weights, only a short warm-up and small batches give a score in four epochs.
model.train(data="squares/squares.yaml", epochs=study.EPOCHS, imgsz=SIZE, batch=4, nbs=4, warmup_epochs=0)

with open(model.trainer.csv) as file:
    scores = [row["metrics/mAP50-95(B)"] for row in csv.DictReader(file)]
study.report(scores, model.trainer.best)
