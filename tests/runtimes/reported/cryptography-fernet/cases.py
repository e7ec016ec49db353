"""Encrypts and decrypts fields with Fernet."""

import base64

from cryptography.fernet import Fernet


def encrypts_and_decrypts(message):
    fernet = Fernet(Fernet.generate_key())
    return fernet.decrypt(fernet.encrypt(b"account 1042"))


def decrypts_stored_token(message):
    key = base64.urlsafe_b64encode(bytes(range(32)))
    token = "gAAAAABpVbkAKiT5VLsrWjFUG_860Uugp6M12z5JAJrOT7SM37r2Orgkg0olUk3qWz5d8xAxrsVBos5Vlsri-Mh0cAWB6JEWFw=="
    return Fernet(key).decrypt(token)
