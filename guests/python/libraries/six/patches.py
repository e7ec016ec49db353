import importlib.util


def patch_six(six):
    """Before 1.16, `six.moves` is found only through a method that Python no longer calls."""

    def find_spec(importer, name, _path, _target=None):
        return importlib.util.spec_from_loader(name, importer) if name in importer.known_modules else None

    # A project's own module may have this name.
    if hasattr(six, "_SixMetaPathImporter"):
        six._SixMetaPathImporter.find_spec = find_spec
