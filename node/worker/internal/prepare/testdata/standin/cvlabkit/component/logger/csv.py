import csv
import os

import yaml


class Table:
    def __init__(self, cfg):
        os.makedirs("logs", exist_ok=True)
        self.path, self.rows = f"logs/{cfg['run_name']}.csv", []
        with open(f"logs/{cfg['run_name']}_config.yaml", "w") as file:
            yaml.safe_dump(dict(cfg), file)

    def write(self, row):
        self.rows.append(row)
        with open(self.path, "w", newline="") as file:
            table = csv.DictWriter(file, list(row))
            table.writeheader()
            table.writerows(self.rows)
