from tenacity import retry, retry_if_exception_type, stop_after_attempt, wait_exponential


def readme(message):
    attempts = []

    @retry(retry=retry_if_exception_type(TimeoutError), stop=stop_after_attempt(5), wait=wait_exponential(0.005))
    def charge(order):
        attempts.append(order)
        if len(attempts) < 3:
            raise TimeoutError("the bank is busy")
        return "paid"

    return charge(7), attempts, charge.statistics["idle_for"]
