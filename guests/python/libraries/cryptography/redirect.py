"""Lets PyJWT and google-auth sign and verify with RSA and ECDSA, without the native package cryptography."""

import re
import shutil
from pathlib import Path

STAND_IN = Path(__file__).parent / "overlay/_crypto"


def use_host_signatures(libraries: Path, package: str):
    """Makes a package import our stand-in instead of cryptography.

    No other library sees the stand-in, so the others still use the code that they have for when cryptography is
    missing.
    """
    folder, name = libraries / package.replace(".", "/"), package.encode()
    shutil.copytree(STAND_IN, folder / "_crypto", dirs_exist_ok=True)
    for path in folder.glob("*.py"):
        code = path.read_bytes()
        code = re.sub(rb"from cryptography[\w.]* import ", b"from %s._crypto import " % name, code)
        code = re.sub(
            rb"import cryptography\.(exceptions|x509)", b"from %s import _crypto as cryptography" % name, code
        )
        path.write_bytes(code)
