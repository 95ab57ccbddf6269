epochs: 4
batch_size: 16
optimizer:
  lr: 0.05
