export const execute = {
  "execute.device.any": "Any GPU",
  "execute.warnings": "Warnings",
  "execute.add": "Add to Queue",
  "execute.keys.write": "Edit config",
};
