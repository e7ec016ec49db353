from ...engine import imports
from .. import Hooks


def is_default_date_parser(caller) -> bool:
    """Whether dateutil is creating its default parser, which reads the current year.

    A library that reads the clock during the build is normally imported again in every instance, and so are the
    libraries that depend on it. That would include boto3, which is slow to import. So we allow this one reading, and
    `resume` corrects the year.
    """
    dateutil = imports.packages.get("dateutil")
    return caller.co_qualname == "parserinfo.__init__" and all(it is dateutil for it in imports.running_packages())


def resume():
    """Lets dateutil's default parser read the year again, in a new instance."""
    parser = imports.packages["dateutil"].modules.get("dateutil.parser")
    if parser:
        parser.DEFAULTPARSER.info.__init__()


HOOKS = Hooks(may_read_clock=is_default_date_parser, resume=resume)
