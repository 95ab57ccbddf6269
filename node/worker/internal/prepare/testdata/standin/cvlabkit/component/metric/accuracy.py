class Accuracy:
    def __init__(self, cfg):
        pass

    def compute(self, scores, targets):
        return {"accuracy": (scores.argmax(1) == targets).float().mean().item()}
