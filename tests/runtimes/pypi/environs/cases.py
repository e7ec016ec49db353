import os

from environs import env


def readme(message):
    os.environ.update(SHOP_BATCH_SIZE="25", SHOP_REGIONS="eu,us", SHOP_DRY_RUN="yes", SHOP_TAX="0.19")
    env.read_env()
    with env.prefixed("SHOP_"):
        return env.int("BATCH_SIZE"), env.list("REGIONS"), env.bool("DRY_RUN"), env.decimal("TAX"), env.int("TRIES", 3)
