"""Fill the caches and files of real libraries with a number, or print the numbers that they find."""

import http.server
import json
import os
import shutil
import sys
import tempfile
import threading
import zipfile
from pathlib import Path

import torch

os.environ["HF_HUB_OFFLINE"] = "0" if "online" in sys.argv else "1"
os.environ["HF_HUB_DISABLE_TELEMETRY"] = "1"
os.environ["USER"] = "ana"  # PyTorch needs a name, which the test's account lacks

home = Path.home()
scratch = Path(tempfile.mkdtemp())
archive = scratch / "main.zip"
torch.hub._git_archive_link = lambda *_: archive.as_uri()


def publish(number):
    with zipfile.ZipFile(archive, "w") as z:
        z.writestr("net-main/", "")
        z.writestr("net-main/setup.py", "")
        z.writestr("net-main/hubconf.py", f"def net():\n    return {number}\n")


def fill(number):
    import cv2
    import datasets
    import h5py
    import huggingface_hub
    import lmdb
    import numpy as np
    import safetensors.torch

    publish(number)
    repository()
    torch.save(number, scratch / "model.pth")
    weights()

    commit = str(number) * 40
    repo = Path(huggingface_hub.constants.HF_HUB_CACHE, "models--lab--net")
    for name, text in {"refs/main": commit, f"snapshots/{commit}/config.json": str(number)}.items():
        (repo / name).parent.mkdir(parents=True)
        (repo / name).write_text(text)

    (scratch / "text").mkdir()
    (scratch / "text/train.csv").write_text(f"n\n{number}\n")
    table = datasets.load_dataset(str(scratch / "text"), cache_dir=scratch / "cache")["train"]
    entry = Path(datasets.config.HF_DATASETS_CACHE, "lab___text/default/0.0.0", commit)
    shutil.copytree(Path(table.cache_files[0]["filename"]).parent, entry)
    info = entry / "dataset_info.json"
    info.write_text(json.dumps({**json.loads(info.read_text()), "config_name": "default"}))

    (home / ".keras").mkdir()
    (home / ".keras/keras.json").write_text(json.dumps({"backend": "torch", "epsilon": float(number)}))
    config = home / ".cache/huggingface/accelerate/default_config.yaml"
    config.parent.mkdir()
    config.write_text(f"distributed_type: 'NO'\nuse_cpu: true\nmixed_precision: {['', 'fp16', 'bf16'][number]}\n")

    (home / "own").mkdir()
    with h5py.File(home / "own/a.h5", "w") as file:
        file["n"] = number
    with lmdb.open(str(home / "store")) as store, store.begin(write=True) as change:
        change.put(b"n", str(number).encode())
    cv2.imwrite(str(home / "own/a.png"), np.full((1, 1), number, np.uint8))
    safetensors.torch.save_file({"n": torch.tensor(number)}, home / "own/a.safetensors")


def repository(force=False):
    return torch.hub.load("lab/net:main", "net", trust_repo=True, skip_validation=True, force_reload=force)


def reloaded():
    return repository(force=True)


def weights():
    return torch.hub.load_state_dict_from_url((scratch / "model.pth").as_uri())


def optional():
    try:
        return weights()
    except OSError:
        return "random"


def model(endpoint=None):
    import huggingface_hub

    return Path(huggingface_hub.hf_hub_download("lab/net", "config.json", endpoint=endpoint)).read_text()


class Hub(http.server.BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.send_response(200)
        for header in ("X-Repo-Commit", "1" * 40), ("ETag", "a"), ("Content-Length", "1"):
            self.send_header(*header)
        self.end_headers()


def online():
    server = http.server.HTTPServer(("127.0.0.1", 0), Hub)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return model(f"http://127.0.0.1:{server.server_port}")


def dataset():
    import datasets

    return datasets.load_dataset("lab/text")["train"][0]["n"]


def epsilon():
    import keras

    return int(keras.config.epsilon())


def precision():
    return os.environ["ACCELERATE_MIXED_PRECISION"]


def hdf5():
    import h5py

    with h5py.File(home / "own/a.h5") as file:
        return file["n"][()]


def database():
    import lmdb

    with lmdb.open(str(home / "store"), readonly=True, lock=False) as store, store.begin() as view:
        return int(view.get(b"n"))


def image():
    import cv2

    return cv2.imread(str(home / "own/a.png")).max()


def tensors():
    import safetensors.torch

    return int(safetensors.torch.load_file(home / "own/a.safetensors")["n"])


words = sys.argv[1:]
if words[0] == "fill":
    fill(int(words[1]))
else:
    if words[0].startswith("fetch="):
        publish(words.pop(0).removeprefix("fetch="))
    print("read", *(globals()[word]() for word in words))
shutil.rmtree(scratch)
