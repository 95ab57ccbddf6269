agent: supervised
run_name: two
seed: 5
epochs: 3
batch_size: 8
num_classes: 2
lr: 0.1
model: line
optimizer: sgd
dataset: {train: 'counted(split="TRAIN")', val: 'counted(split="TEST")'}
dataloader: {train: "basic(shuffle=True)", val: "basic(shuffle=False)"}
sampler: subset_random
transform: {train: to_tensor, val: to_tensor}
loss: cross_entropy
metric: accuracy
logger: csv
