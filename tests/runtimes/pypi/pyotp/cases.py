import pyotp


def readme(message):
    totp = pyotp.TOTP("ORSXG5BNONSWG4TFOQWWM33SFVZWQ33Q")
    sent_at = 1_700_000_000
    code = totp.at(sent_at)
    checks = [totp.verify(code, for_time=sent_at + delay) for delay in [5, 300]]
    return code, checks, totp.provisioning_uri("ana@example.com", issuer_name="Shop"), len(pyotp.random_base32())
