"""Supply the components that a config names and cvlab-kit lacks, from PyTorch and torchvision.

cvlab-kit imports `model: resnet50` as the module cvlabkit.component.model.resnet50. The finder here
is asked last, so a file in the checkout always wins, and the checkout is never modified.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import sys
from importlib.machinery import ModuleSpec
from typing import Any

PACKAGE = "cvlabkit.component"
DATASETS = ("CIFAR10", "CIFAR100", "MNIST", "FashionMNIST", "KMNIST", "SVHN", "STL10")
# Top-level config keys that apply to a component if it accepts them, as in cvlab-kit.
SHARED = ("lr", "momentum", "weight_decay", "betas", "eps", "reduction", "label_smoothing")


def install() -> None:
    """Make the supplied components importable."""
    sys.meta_path.append(Supplier())


class Supplier:
    """Finds and loads the modules of supplied components."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        package, _, component = name.rpartition(".")
        parent, _, category = package.rpartition(".")
        if parent != PACKAGE or category not in CATEGORIES:
            return None
        try:
            origin = CATEGORIES[category][0](component)
        except ImportError:  # cvlab-kit reports the component as missing
            return None
        return origin and ModuleSpec(name, self, loader_state=(category, component, origin))  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: Any) -> None:
        category, name, origin = module.__spec__.loader_state
        made = CATEGORIES[category][1](name, origin)
        made.__module__, made.__name__, made.__qualname__ = module.__name__, origin.__name__, origin.__name__
        base: Any = getattr(importlib.import_module(f"{PACKAGE}.base"), category.capitalize(), None)
        if hasattr(base, "register"):
            base.register(made)
        setattr(module, made.__name__, made)
        print(f"cvlab: cvlab-kit has no {category} named {name}; using {origin.__module__}.{origin.__name__}", flush=True)


def key(name: str) -> str:
    """Reduce a name to what identifies it: mse, mse_loss and MSELoss are the same."""
    plain = name.lower().replace("_", "")
    return plain[:-4] if plain.endswith("loss") else plain


def lookup(name: str, candidates: dict[str, Any]) -> Any:
    return next((found for known, found in candidates.items() if key(known) == key(name)), None)


def find_model(name: str) -> Any:
    from torchvision import models

    places = (models.detection, models.segmentation, models.video, models)
    return lookup(name, {n: f for place in places for n, f in vars(place).items() if inspect.isfunction(f)})


def find_optimizer(name: str) -> Any:
    from torch import optim

    return lookup(name, {n: c for n, c in vars(optim).items() if inspect.isclass(c) and n != "Optimizer"})


def find_loss(name: str) -> Any:
    from torch import nn

    return lookup(name, {n: c for n, c in vars(nn).items() if n.endswith("Loss")})


def find_dataset(name: str) -> Any:
    from torchvision import datasets

    return lookup(name, {n: getattr(datasets, n) for n in DATASETS})


def argument_names(value: Any, name: str) -> set[str]:
    """Return the keywords that a config value passes to the named component."""
    if isinstance(value, dict):
        parts = [argument_names(part, name) for part in value.values()]
        return set(value).difference(["_type"]).union(*parts)
    try:
        call = ast.parse(value.strip(), mode="eval").body
        return {keyword.arg for keyword in call.keywords} if call.func.id == name else set()
    except (AttributeError, SyntaxError):
        return set()


def arguments(cfg: Any, category: str, name: str, shared: list[str]) -> dict[str, Any]:
    """Return a component's own arguments and the shared keys that the config sets."""
    names = argument_names(cfg.get(category), name).union(shared)
    values = {n: cfg.get(n) for n in names if cfg.get(n) is not None}
    # cvlab-kit reads true and false inside a call as strings.
    return {n: v == "true" if v in ("true", "false") else v for n, v in values.items()}


def accepted(origin: type) -> list[str]:
    return [n for n in SHARED if n in inspect.signature(origin).parameters]


def build(builder: Any, options: dict[str, Any]) -> Any:
    """Build a torchvision model. Pretrained weights get a new head for other classes."""
    if options.pop("pretrained", False):
        options.setdefault("weights", "DEFAULT")
    weights = options.pop("weights", None)
    if builder.__name__ in ("googlenet", "inception_v3") and not weights:
        options = {"aux_logits": False, "init_weights": True, **options}  # agents expect one output
    if not weights:
        return builder(**options)
    trained = builder(weights=weights, **{n: v for n, v in options.items() if n != "num_classes"})
    if "num_classes" not in options:
        return trained
    model = builder(**options)
    shapes = {n: tensor.shape for n, tensor in model.state_dict().items()}
    model.load_state_dict({n: t for n, t in trained.state_dict().items() if shapes.get(n) == t.shape}, strict=False)
    return model


def model_class(name: str, builder: Any) -> type:
    from torch import nn

    class Model(nn.Module):
        def __init__(self, cfg: Any) -> None:
            super().__init__()
            self.model = build(builder, arguments(cfg, "model", name, ["num_classes", "pretrained"]))

        def forward(self, *args: Any, **kwargs: Any) -> Any:
            output = self.model(*args, **kwargs)
            return getattr(output, "logits", output)

    return Model


def optimizer_class(name: str, origin: type) -> type:
    class Optimizer(origin):
        def __init__(self, cfg: Any, *args: Any, **kwargs: Any) -> None:
            super().__init__(*args, **{**arguments(cfg, "optimizer", name, accepted(origin)), **kwargs})

    return Optimizer


def loss_class(name: str, origin: type) -> type:
    class Loss(origin):
        def __init__(self, cfg: Any) -> None:
            super().__init__(**arguments(cfg, "loss", name, accepted(origin)))

    return Loss


def dataset_class(name: str, origin: type) -> type:
    class Dataset(origin):
        def __init__(self, cfg: Any, **kwargs: Any) -> None:
            options = {"download": True, **arguments(cfg, "dataset", name, ["split", "download"])}
            options.pop("data_root", None)
            options.setdefault("root", cfg.get("data_root", "./data"))
            split = str(options.pop("split", "train")).lower()
            if origin.__name__ in ("SVHN", "STL10"):
                options["split"] = "test" if split == "val" else split
            else:
                options.setdefault("train", split == "train")
            super().__init__(**options)
            self.image_transform = kwargs.get("transform")
            if not hasattr(self, "targets"):
                self.targets = self.labels

        def __getitem__(self, index: int) -> tuple[Any, Any]:
            image, target = super().__getitem__(index)
            image = image.convert("RGB")  # the kit's models and transforms expect three channels
            return self.image_transform(image) if self.image_transform else image, target

    return Dataset


CATEGORIES = {
    "model": (find_model, model_class),
    "optimizer": (find_optimizer, optimizer_class),
    "loss": (find_loss, loss_class),
    "dataset": (find_dataset, dataset_class),
}
