from loguru import logger


def readme(message):
    lines = []
    logger.add(lambda line: lines.append(str(line)), level="INFO", format="{level} {function} {message} {extra}")
    logger.debug("only the default sink shows this")
    logger.bind(order=7).info("paid {:.2f} euros", 16.5)
    with logger.contextualize(sku="A-1"):
        logger.warning("stock low")
    return lines
