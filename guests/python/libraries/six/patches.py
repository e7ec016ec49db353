import importlib.util


def patch_six(six):
    """Adds `find_spec` to six's importer. Before 1.16, it finds `six.moves` only with a method that Python ignores."""

    def find_spec(importer, name, _path, _target=None):
        return importlib.util.spec_from_loader(name, importer) if name in importer.known_modules else None

    # The module may be a project's own six.py, which has no such importer.
    if hasattr(six, "_SixMetaPathImporter"):
        six._SixMetaPathImporter.find_spec = find_spec
