# A sweep of the built-in example: 3 learning rates x 2 optimizers = 6 experiments.
# Each trains a small network on 1,797 handwritten digits, on one CPU core.
agent: supervised
project: digits
run_name: digits_{{optimizer}}_lr{{lr}}
log_dir: ./logs/digits
epochs: 8
epoch_seconds: 0.5   # minimum duration of an epoch, so that there is something to watch
batch_size: 32
lr: [0.001, 0.003, 0.01]
optimizer: [adam, sgd]
model: mlp(hidden=32)
seed: 7
logger: csv
