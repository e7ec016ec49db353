"""Logging and warnings. The cases capture their records, because the test doesn't compare the output."""

import io
import json
import logging
import logging.config
import warnings


def _capture(logger, formatter):
    output = io.StringIO()
    handler = logging.StreamHandler(output)
    handler.setFormatter(formatter)
    logger.addHandler(handler)
    return output


def adds_audit_handler_with_basic_config(message):
    output = io.StringIO()
    audit = logging.StreamHandler(output)
    logging.basicConfig(level=logging.INFO, handlers=[audit])

    for step in ["received", "charged", "shipped"]:
        logging.getLogger("orders").info("order %s", step)
    return output.getvalue().splitlines()


def sets_level_with_basic_config_only_once(message):
    logging.basicConfig(level=logging.DEBUG)
    logging.basicConfig(level=logging.ERROR)
    return logging.root.level, len(logging.root.handlers)


def drops_info_by_default(message):
    logger = logging.getLogger("orders")
    output = _capture(logger, logging.Formatter("%(levelname)s %(message)s"))
    logger.info("order received")
    logger.warning("stock is low")
    return output.getvalue().splitlines()


def configures_with_dictionary(message):
    output = io.StringIO()
    logging.config.dictConfig(
        {
            "version": 1,
            "formatters": {"short": {"format": "%(name)s %(module)s.%(funcName)s: %(message)s"}},
            "handlers": {"audit": {"class": "logging.StreamHandler", "formatter": "short", "stream": output}},
            "root": {"level": "DEBUG", "handlers": ["audit"]},
        }
    )
    logging.getLogger("orders.billing").debug("charged %d cents", 1990)
    return output.getvalue()


def formats_records_as_json(message):
    class JsonFormatter(logging.Formatter):
        def format(self, record):
            return json.dumps({"level": record.levelname, "message": record.getMessage(), "order": record.order})

    logger = logging.getLogger("orders")
    output = _capture(logger, JsonFormatter())
    logging.LoggerAdapter(logger, {"order": 1042}).error("payment declined")
    return output.getvalue()


def logs_exception_with_traceback(message):
    logger = logging.getLogger("orders")
    output = _capture(logger, logging.Formatter())
    try:
        int("twelve")
    except ValueError:
        logger.exception("invalid quantity")

    # The indented lines contain paths, which differ between machines.
    return [line for line in output.getvalue().splitlines() if not line.startswith(" ")]


def records_deprecation_warning(message):
    with warnings.catch_warnings(record=True, action="always") as caught:
        warnings.warn("the field `total` is deprecated", DeprecationWarning, stacklevel=1)
    return [(warning.category.__name__, str(warning.message)) for warning in caught]


def configures_one_logger_with_dictionary(message):
    """Every handler on the way to the root logger would write the line."""
    handlers = {"console": {"class": "logging.StreamHandler"}}
    logging.config.dictConfig({"version": 1, "handlers": handlers, "loggers": {"orders": {"handlers": ["console"]}}})
    return len(logging.getLogger("orders").handlers + logging.root.handlers)
