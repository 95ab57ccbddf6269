class Nothing:
    """The points of these tests are tensors already."""

    def __init__(self, cfg):
        pass
