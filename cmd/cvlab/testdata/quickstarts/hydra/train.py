"""A Hydra application that logs to W&B without a key, and saves into Hydra's output directory."""

import logging
import os

import hydra
import torch
import wandb
from hydra.core.hydra_config import HydraConfig
from omegaconf import OmegaConf
from torch.utils.data import DataLoader, TensorDataset

import study

log = logging.getLogger(__name__)


@hydra.main(version_base=None, config_path="conf", config_name="config")
def main(cfg):
    print(OmegaConf.to_yaml(cfg))
    output = HydraConfig.get().runtime.output_dir
    loader = DataLoader(TensorDataset(*study.training()), batch_size=cfg.batch_size)
    val_x, val_y = study.validation(overfits=True)
    model = study.network()
    optimizer = torch.optim.SGD(model.parameters(), lr=cfg.optimizer.lr)

    accuracies = []
    wandb.login()
    with wandb.init(project="planes", config=OmegaConf.to_container(cfg)) as run:
        for epoch in range(cfg.epochs):
            study.linger(epoch)
            for x, y in loader:
                loss = torch.nn.functional.cross_entropy(model(x), y)
                optimizer.zero_grad()
                loss.backward()
                optimizer.step()
            accuracies.append((model(val_x).argmax(1) == val_y).float().mean().item())
            log.info("Finished epoch %d", epoch)
            run.log({"epoch": epoch, "train_loss": loss.item(), "val_acc": accuracies[-1]})
            torch.save(model.state_dict(), os.path.join(output, f"epoch_{epoch}.pt"))
    study.report(accuracies, os.path.join(output, f"epoch_{accuracies.index(max(accuracies))}.pt"))


if __name__ == "__main__":
    main()
