from email_validator import EmailNotValidError, validate_email


def _check(address):
    try:
        email = validate_email(address, check_deliverability=False)
    except EmailNotValidError as error:
        return str(error)
    return email.normalized, email.ascii_email


def readme(message):
    return [_check(address) for address in ["Ana@EXAMPLE.com", "ben@bücher.example.com", "cleo@example..com"]]
