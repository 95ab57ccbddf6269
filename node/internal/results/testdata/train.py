"""A training whose best val_acc is 60, 90 or 63 for the seeds 0 to 2, plus lr."""

import argparse
import os
import sys

parser = argparse.ArgumentParser()
parser.add_argument("--seed", type=int, default=0)
parser.add_argument("--lr", type=int, default=0)
parser.add_argument("--first", type=int, default=1)
parser.add_argument("--runs", type=int)
parser.add_argument("--output_dir")
args = parser.parse_args()
settings = {name.lower(): value for name, value in os.environ.items()}
if "load" in settings:
    open(settings["load"]).close()

for fold in range(int(settings.get("skipped", 0)), args.runs or int(settings.get("folds", 1))):
    print(settings.get("heading", "").format(fold))
    seed = args.seed + fold
    table = settings.get("table", "").format(seed)
    if table and not (settings.get("append") and os.path.exists(table)):
        with open(table, "w") as file:
            file.write("epoch,train_loss,val_acc\n")
    for epoch in range(args.first, 5):
        if epoch == 3 and seed == 1:
            exec(settings.get("crash", ""))
        if epoch == 2 and "meet" in settings:  # two trainings wait for each other
            open(settings["meet"], "w" if seed else "r").close()
        score = [60, 90, 63][seed % 3] + args.lr - abs(epoch - 3)
        if table:
            with open(table, "a") as file:
                file.write(f"{epoch},{1 / epoch},{score}\n")
        if "quiet" not in settings:
            stream = getattr(sys, settings.get("stream", "stdout"))
            print(f"epoch {epoch}/4 loss={1 / epoch:.3f} val_acc={score:.1f}", file=stream)
    open("last.pt", "w").close()
