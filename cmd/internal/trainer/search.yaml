# A search over the built-in example: cvlab chooses the values, and stops trials that fall behind.
project: digits
run_name: digits_{{optimizer}}_h{{hidden}}_lr{{lr}}
epochs: 20
epoch_seconds: 0.5   # minimum duration of an epoch, so that there is something to watch
seed: 7
optimizer: [adam, sgd]
cvlab:
  command: cvlab example --config config.yaml
  search:
    trials: 16
    metric: accuracy
    stop: halving
    ranges:
      lr: {min: 0.0003, max: 0.1, log: true}
      hidden: {min: 16, max: 64, log: true}
