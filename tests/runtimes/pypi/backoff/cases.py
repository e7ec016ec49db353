import backoff


def readme(message):
    waits = []

    @backoff.on_exception(
        backoff.expo,
        TimeoutError,
        max_tries=5,
        factor=0.005,
        jitter=None,
        on_backoff=lambda details: waits.append(details["wait"]),
    )
    def charge(order):
        if len(waits) < 2:
            raise TimeoutError("the bank is busy")
        return f"order {order} is paid"

    return charge(7), waits
