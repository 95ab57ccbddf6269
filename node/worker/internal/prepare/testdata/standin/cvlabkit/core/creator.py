"""Create the components that a config names: CATEGORY: NAME(KEY=VALUE), or CATEGORY: {PART: NAME}."""

from __future__ import annotations

import ast
import importlib
from typing import Any, Callable

import yaml


class Config(dict[str, Any]):
    @classmethod
    def read(cls, path: str) -> Config:
        with open(path, encoding="utf-8") as file:
            return cls(yaml.safe_load(file))


def make(cfg: Config, category: str, text: str, *args: Any, **kwargs: Any) -> Any:
    """Import a component's module and instantiate its class with the config and the given arguments."""
    call = ast.parse(text, mode="eval").body
    own = {k.arg: getattr(k.value, "id", None) or ast.literal_eval(k.value) for k in call.keywords} if isinstance(call, ast.Call) else {}
    name = call.func.id if isinstance(call, ast.Call) else call.id
    module = importlib.import_module(f"cvlabkit.component.{category}.{name}")
    made = [c for c in vars(module).values() if isinstance(c, type) and c.__module__ == module.__name__]
    return made[0](Config(cfg, **own), *args, **kwargs)


class _ComponentCategoryLoader:
    def __init__(self, cfg: Config, category: str) -> None:
        self.cfg, self.category = cfg, category

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return make(self.cfg, self.category, self.cfg[self.category], *args, **kwargs)

    def __getattr__(self, part: str) -> Callable[..., Any]:
        return lambda *args, **kwargs: make(self.cfg, self.category, self.cfg[self.category][part], *args, **kwargs)


class Components:
    def __init__(self, cfg: Config) -> None:
        self.cfg = cfg

    def __getattr__(self, category: str) -> _ComponentCategoryLoader:
        if category not in self.cfg:
            raise AttributeError(category)
        return _ComponentCategoryLoader(self.cfg, category)


class _AgentLoader:
    def __init__(self, cfg: Config) -> None:
        self.cfg = cfg

    def __call__(self) -> Any:
        name = self.cfg["agent"]
        agent = getattr(importlib.import_module(f"cvlabkit.agent.{name}"), name.capitalize())
        return agent(self.cfg, Components(self.cfg))


class Creator:
    def __init__(self, cfg: Config) -> None:
        self.agent = _AgentLoader(cfg)
