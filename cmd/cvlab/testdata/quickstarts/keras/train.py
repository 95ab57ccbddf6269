"""Keras on PyTorch, with its progress bar as the only log and a model file for each epoch."""

import os

os.environ["KERAS_BACKEND"] = "torch"

import keras

import study

model = keras.Sequential([keras.Input(shape=(2,)), keras.layers.Dense(2, activation="softmax", use_bias=False)])
model.set_weights([study.weights().T.numpy()])
model.summary()
model.compile(
    loss=keras.losses.SparseCategoricalCrossentropy(),
    optimizer=keras.optimizers.SGD(learning_rate=0.05),
    metrics=[keras.metrics.SparseCategoricalAccuracy(name="acc")],
)

x, y = (part.numpy() for part in study.training())
validation = tuple(part.numpy() for part in study.validation(overfits=True))
callbacks = [
    keras.callbacks.ModelCheckpoint(filepath="model_at_epoch_{epoch}.keras"),
    keras.callbacks.LambdaCallback(on_epoch_begin=lambda epoch, logs: study.linger(epoch)),
]
history = model.fit(x, y, batch_size=16, epochs=study.EPOCHS, validation_data=validation, callbacks=callbacks)
model.evaluate(*validation, verbose=0)
model.save("final_model.keras")

accuracies = history.history["val_acc"]
study.report(accuracies, f"model_at_epoch_{accuracies.index(max(accuracies)) + 1}.keras")
