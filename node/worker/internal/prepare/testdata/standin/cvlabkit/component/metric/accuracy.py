class Accuracy:
    def __init__(self, cfg):
        pass

    def __call__(self, scores, targets):
        return (scores.argmax(1) == targets).float().mean().item()
