"""python-dotenv."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"python-dotenv": "1.2.4"},
    patches={"python-dotenv": [Patch("patch_dotenv", ["dotenv.main"], find=["def dict(", "self.dotenv_path"])]},
)
