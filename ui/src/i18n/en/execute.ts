export const execute = {
  "execute.warnings": "Warnings",
  "execute.add": "Add to Queue",
  "execute.keys.write": "Edit config",
  "execute.cpu": "CPU only",
  "execute.gpus": "{n} {n|GPU|GPUs}",
};
