from torch.nn import Module as Model
from torch.utils.data import Dataset

__all__ = ["Dataset", "Model"]
