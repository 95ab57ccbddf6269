"""Keras on PyTorch, with its progress bar as the only log. With an argument, it saves each epoch."""

import os
import sys

os.environ["KERAS_BACKEND"] = "torch"

import keras

import study

saves_epochs = len(sys.argv) > 1
model = keras.Sequential([keras.Input(shape=(2,)), keras.layers.Dense(2, activation="softmax", use_bias=False)])
model.set_weights([study.weights().T.numpy()])
model.summary()
model.compile(
    loss=keras.losses.SparseCategoricalCrossentropy(),
    optimizer=keras.optimizers.SGD(learning_rate=0.003),
    metrics=[keras.metrics.SparseCategoricalAccuracy(name="acc")],
)

x, y = (part.numpy() for part in study.training())
validation = tuple(part.numpy() for part in study.validation(overfits=saves_epochs))
callbacks = [keras.callbacks.LambdaCallback(on_epoch_begin=lambda epoch, logs: study.linger(epoch))]
if saves_epochs:
    callbacks.append(keras.callbacks.ModelCheckpoint(filepath="model_at_epoch_{epoch}.keras"))
# Without that callback, Keras redraws its bar from a pool of threads, which needs many steps to show.
history = model.fit(x, y, batch_size=1, epochs=study.EPOCHS, validation_data=validation, callbacks=callbacks)
model.evaluate(*validation, verbose=0)
model.save("final_model.keras")

accuracies = history.history["val_acc"]
best = f"model_at_epoch_{accuracies.index(max(accuracies)) + 1}.keras"
study.report(accuracies, best if saves_epochs else "final_model.keras")
