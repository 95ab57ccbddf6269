import { et } from "../../i18n/execute";

/** The config that the page opens with. It runs on every machine, with or without a GPU. */
export const starter = (): string => `# ${et("starter")}
project: digits
run_name: digits_lr{{lr}}
epochs: 20
epoch_seconds: 1
lr: 0.003  # [0.001, 0.01] → ${et("starter.sweep")}
optimizer: adam
cvlab:
  command: cvlab example --config config.yaml
`;

/** Configs to begin with. The first runs on every machine, without a GPU and without data. */
export const templates: Array<{ id: string; text: Parameters<typeof et>[0]; config: string }> = [
  {
    id: "sample", text: "template.sample", config: `project: digits
run_name: digits_{{optimizer}}_lr{{lr}}
epochs: 8
epoch_seconds: 0.5
batch_size: 32
lr: [0.001, 0.003, 0.01]
optimizer: [adam, sgd]
model: mlp(hidden=32)
seed: 7
logger: csv
cvlab:
  command: cvlab example --config config.yaml --fast
device: cpu
`,
  },
  {
    id: "one", text: "template.one", config: `agent: supervised
project: cifar10
run_name: resnet18
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: adam(lr=0.001)
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 128
`,
  },
  {
    id: "sweep", text: "template.sweep", config: `agent: supervised
project: cifar10
run_name: resnet18_{{optimizer}}_lr{{lr}}
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: [adam, sgd]
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 128
lr: [0.1, 0.01, 0.001]
`,
  },
  {
    id: "many", text: "template.many", config: `agent: supervised
project: cifar10
run_name: resnet18_on_four
log_dir: ./logs/cifar10
logger: csv

dataset:
  train: cifar10(split="train", download=True)
  val: cifar10(split="test", download=True)
dataloader:
  train: basic(shuffle=True)
  val: basic(shuffle=False)
transform:
  train: "random_flip | to_tensor | normalize"
  val: "to_tensor | normalize"

model: resnet18(num_classes=10)
optimizer: adam(lr=0.001)
loss: cross_entropy
metric: accuracy
sampler: subset_random
epochs: 100
batch_size: 512
device: [0, 1, 2, 3]
`,
  },
  {
    id: "search", text: "template.search", config: `project: digits
run_name: digits_{{optimizer}}_lr{{lr}}
epochs: 20
epoch_seconds: 0.5
lr: 0.01
optimizer: [adam, sgd]  # in a search, a list defines the choices
cvlab:
  command: cvlab example --config config.yaml
  search:
    trials: 16
    metric: accuracy
    stop: halving  # stops underperforming trials; alternatives: median, none
    ranges:
      lr: {min: 0.0001, max: 0.3, log: true}
device: cpu
`,
  },
];
