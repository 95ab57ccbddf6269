import torch


class CrossEntropy(torch.nn.CrossEntropyLoss):
    def __init__(self, cfg):
        super().__init__()
