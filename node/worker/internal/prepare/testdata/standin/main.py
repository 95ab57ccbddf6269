"""A minimal substitute for cvlab-kit that has the same structure and trains the test configs."""

import argparse

from cvlabkit.core.creator import Config, Creator


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--config", required=True)
    parser.add_argument("--fast", action="store_true")
    Creator(Config.read(parser.parse_args().config)).agent().fit()


if __name__ == "__main__":
    main()
