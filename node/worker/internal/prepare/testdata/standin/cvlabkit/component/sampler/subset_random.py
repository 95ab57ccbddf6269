from torch.utils import data


class SubsetRandom(data.SubsetRandomSampler):
    def __init__(self, cfg, indices):
        super().__init__(indices)
