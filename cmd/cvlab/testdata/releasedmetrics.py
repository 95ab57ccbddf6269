"""Records the metric names that a release reads from the runs in metricinputs.txt."""

import contextlib
import json
import re
import sqlite3
import struct
import zlib
from pathlib import Path
from typing import Any

from releasednode import WORK, api, submit, wait_for

# The source is read on import, because the namespaces may hide the repository later.
SOURCE = Path(__file__).with_name("metricinputs.txt").read_text(encoding="utf-8")
INPUTS = WORK / "metrics"

# releasedmetrics_test.go runs the same script.
REPLAY = 'cp -R "$0"/. "$CVLAB_RUN_DIR"; cd "$CVLAB_RUN_DIR"; touch output; cat output; rm output'

EVENT_SECONDS = 1_800_000_000
MLFLOW_MILLISECONDS = 4_102_444_800_000
MLFLOW_SCHEMA = """PRAGMA page_size = 512;
CREATE TABLE runs (run_uuid TEXT PRIMARY KEY, name TEXT, start_time BIGINT);
CREATE TABLE tags (key TEXT, value TEXT, run_uuid TEXT, PRIMARY KEY (key, run_uuid));
CREATE TABLE metrics (
    key TEXT, value FLOAT, timestamp BIGINT, run_uuid TEXT, step BIGINT, is_nan BOOLEAN
);"""


def varint(n: int) -> bytes:
    return bytes([n]) if n < 0x80 else bytes([n & 0x7F | 0x80]) + varint(n >> 7)


def field(number: int, content: bytes) -> bytes:
    """Encodes a length-delimited field of a protocol buffer."""
    return varint(number << 3 | 2) + varint(len(content)) + content


def masked_crc32c(data: bytes) -> bytes:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    rotated = crc >> 15 | crc << 17
    return struct.pack("<I", (rotated + 0xA282EAD8) & 0xFFFFFFFF)


def encode_events(text: str) -> bytes:
    file = b""
    for line in text.splitlines():
        step, tag, value = line.split()
        scalar = field(1, tag.encode()) + b"\x15" + struct.pack("<f", float(value))
        event = b"\x09" + struct.pack("<d", EVENT_SECONDS)
        event += b"\x10" + varint(int(step))
        event += field(5, field(1, scalar))
        length = struct.pack("<Q", len(event))
        file += length + masked_crc32c(length) + event + masked_crc32c(event)
    return file


def encode_wandb(text: str) -> bytes:
    file = b":W&B\xe1\xbe\x00"
    for line in text.splitlines():
        kind, _, row = line.partition(" ")
        items = b""
        for key, value in json.loads(row).items():
            items += field(1, field(1, key.encode()) + field(16, json.dumps(value).encode()))
        record = field({"history": 2, "summary": 3}[kind], items)
        chunk = b"\x01" + record  # the type of a chunk that holds a whole record
        file += struct.pack("<IH", zlib.crc32(chunk), len(record)) + chunk
    return file


def write_mlflow(path: Path, text: str) -> None:
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.executescript(MLFLOW_SCHEMA)
        ids: dict[str, str] = {}
        for now, line in enumerate(text.splitlines(), MLFLOW_MILLISECONDS):
            name, parent, step, key, value = line.split()
            run = ids.setdefault(name, f"{len(ids) + 1:032x}")
            db.execute("INSERT OR IGNORE INTO runs VALUES (?, ?, ?)", (run, name, now))
            if parent != "-":
                tag = ("mlflow.parentRunId", ids[parent], run)
                db.execute("INSERT OR IGNORE INTO tags VALUES (?, ?, ?)", tag)
            db.execute(
                "INSERT INTO metrics VALUES (?, ?, ?, ?, ?, 0)", (key, value, now, run, step)
            )


def write_inputs() -> None:
    _, *parts = re.split(r"^-- (.+) --\n", SOURCE, flags=re.MULTILINE)
    for name, text in zip(parts[::2], parts[1::2]):
        path = INPUTS / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if ".tfevents." in path.name:
            path.write_bytes(encode_events(text))
        elif path.suffix == ".wandb":
            path.write_bytes(encode_wandb(text))
        elif path.name == "mlflow.db":
            write_mlflow(path, text)
        else:
            path.write_text(text, encoding="utf-8")


def names_of(experiment: int) -> dict[str, Any]:
    """Returns the last value of each curve, and of each metric in the run's record."""
    route = f"/api/queue/{experiment}"
    wait_for(f"the metrics of {route}", lambda: api(route)["ended_at"] and api(route)["metrics"])
    series = api(route + "/metrics")["series"]
    return {
        "curves": {s["key"]: s["last"] for s in series if s["file"] != "system.jsonl"},
        "summary": {name: value["last"] for name, value in api(route)["metrics"].items()},
    }


def record_names() -> dict[str, Any]:
    """Runs each case of the source, and returns its names. The inputs remain in INPUTS."""
    write_inputs()
    # The summary of a run depends on its project's goal, which is guessed from the other runs.
    experiments = {
        case.name: submit(command=["sh", "-ec", REPLAY, str(case)], project=case.name, device="cpu")
        for case in sorted(INPUTS.iterdir())
    }
    return {case: names_of(experiment) for case, experiment in experiments.items()}
