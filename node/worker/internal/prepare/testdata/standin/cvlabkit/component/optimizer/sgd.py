import torch


class SGD(torch.optim.SGD):
    def __init__(self, cfg, parameters):
        super().__init__(parameters, lr=cfg["lr"])
