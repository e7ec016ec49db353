import io

from ruamel.yaml import YAML


def readme(message):
    yaml = YAML()
    prices = yaml.load("# Prices in euros\nplans:\n  team: 12.5  # per seat\nregions: [eu, us]\n")
    prices["plans"]["company"] = 40
    output = io.StringIO()
    yaml.dump(prices, output)
    return output.getvalue()
