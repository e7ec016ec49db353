"""Gives python-dotenv the handler's variables in place of the file `.env`, which the build never bundles.

Without this, code that reads its settings only with `dotenv_values()` would find none.
"""

import os


def patch_dotenv(main):
    """Patches the module `dotenv.main`.

    We can't generate a `.env` file instead, because dotenv's parser would change values that contain `${…}`.
    """
    read_values = main.DotEnv.dict

    def read_values_or_variables(self):
        return dict(os.environ) if wants_missing_file(self) else read_values(self)

    main.DotEnv.dict = read_values_or_variables


def wants_missing_file(dotenv) -> bool:
    # The path is empty if `find_dotenv` has found nothing. Old releases also take a stream as the path.
    path = dotenv.dotenv_path or ".env"
    if getattr(dotenv, "stream", None) is not None or not isinstance(path, (str, os.PathLike)):
        return False
    return os.path.basename(path) == ".env" and not os.path.exists(path)
