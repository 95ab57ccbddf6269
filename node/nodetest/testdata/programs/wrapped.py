"""A small training for generated launch scripts, which variables can make crash or wait."""

import argparse
import os
import signal
import sys
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("--stage", type=int)
parser.add_argument("--lr", type=float)
parser.add_argument("--seed", type=int)
parser.add_argument("--output_dir", type=Path, default="out")
args = parser.parse_args()
env, name = os.environ, f"{args.stage}-{args.lr}-{args.seed}"

args.output_dir.mkdir(exist_ok=True)
save, table = args.output_dir / "last.pt", args.output_dir / "metrics.csv"
done = int(save.read_text() or 0) if env["RESUMES"] and save.exists() else 0
if env["FORMAT"] == "csv" and not done:
    table.write_text("epoch,train_loss,val_acc\n")
for epoch in range(done + 1, 7):
    if epoch == 4 and name == env["CRASHES"]:
        if env["HOW"] == "kill":
            os.kill(os.getpid(), signal.SIGKILL)
        if env["HOW"] == "exit":
            sys.exit(3)
        raise RuntimeError("size mismatch")
    if epoch == 4 and name == env.get("WAITS") and env["CVLAB_ATTEMPT"] == "1":
        Path(env["GATES"], f"at-{env['CVLAB_EXPERIMENT']}-1").touch()
        signal.pause()
    loss = (1 + args.seed) / epoch
    score = [50, 70, 53][args.seed] + 100 * args.lr + 5 * args.stage - abs(epoch - 2 - args.seed)
    if env["FORMAT"] == "csv":
        with table.open("a") as file:
            file.write(f"{epoch},{loss},{score}\n")
    else:
        stream = sys.stderr if env["FORMAT"] == "stderr" else sys.stdout
        print(f"epoch {epoch}/6 train_loss={loss:.3f} val_acc={score:.1f}", file=stream)
    save.write_text(str(epoch))
(args.output_dir / "done").touch()
