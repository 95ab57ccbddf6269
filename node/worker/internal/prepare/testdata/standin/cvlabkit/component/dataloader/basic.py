from torch.utils import data


class Basic(data.DataLoader):
    def __init__(self, cfg, dataset, sampler=None):
        super().__init__(dataset, batch_size=cfg["batch_size"], shuffle=bool(cfg.get("shuffle")) and sampler is None, sampler=sampler)
