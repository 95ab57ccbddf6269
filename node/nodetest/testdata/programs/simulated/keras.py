"""The part of Keras that saves."""

import os
import pathlib
import types


class Model:
    def save(self, filepath):
        pathlib.Path(filepath).write_text(os.environ["CVLAB_ATTEMPT"])

    save_weights = save


class CallbackList:
    def on_train_batch_begin(self, batch, logs=None):
        pass


callbacks = types.SimpleNamespace(CallbackList=CallbackList)
