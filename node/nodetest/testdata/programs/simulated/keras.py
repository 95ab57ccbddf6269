"""The part of Keras that saves."""

import os
import pathlib


class Model:
    def save(self, filepath):
        pathlib.Path(filepath).write_text(os.environ["CVLAB_ATTEMPT"])

    save_weights = save
