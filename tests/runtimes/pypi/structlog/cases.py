import io

import structlog


def readme(message):
    output = io.StringIO()
    structlog.configure(
        processors=[
            structlog.contextvars.merge_contextvars,
            structlog.processors.add_log_level,
            structlog.processors.JSONRenderer(),
        ],
        logger_factory=structlog.PrintLoggerFactory(output),
    )
    structlog.contextvars.bind_contextvars(tenant="acme")
    log = structlog.get_logger().bind(order=7)
    log.info("order paid", cents=1650)
    log.warning("stock low", sku="A-1")
    return output.getvalue()
