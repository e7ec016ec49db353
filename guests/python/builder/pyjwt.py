"""Lets PyJWT sign and verify with RSA and ECDSA, without the native package cryptography."""

import re
import shutil
from pathlib import Path

from . import SDK
from .unused import installed_packages


def redirect_imports(libraries: Path):
    """Makes PyJWT import our stand-in instead. No other library sees it, so those still take their fallbacks."""
    if "pyjwt" not in installed_packages(libraries):
        return

    shutil.copytree(SDK / "pumphouse_runtime/jwt_crypto", libraries / "jwt/_crypto", dirs_exist_ok=True)
    for path in (libraries / "jwt").glob("*.py"):
        code = path.read_bytes()
        code = re.sub(rb"from cryptography[\w.]* import ", b"from jwt._crypto import ", code)
        # In older releases.
        code = code.replace(b"import cryptography.exceptions", b"from jwt import _crypto as cryptography")
        path.write_bytes(code)
