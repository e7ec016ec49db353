"""Temporary files, archives and file formats."""

import csv
import io
import mimetypes
import os
import pickle
import shutil
import struct
import tempfile
import time
from datetime import date
from decimal import Decimal
from pathlib import Path

REPORT = b"order,amount\n1042,19.90\n1043,5.25\n"


def writes_and_reads_csv(message):
    with tempfile.TemporaryFile("w+", newline="", encoding="utf-8-sig") as file:
        writer = csv.DictWriter(file, ["name", "note"], delimiter=";")
        writer.writeheader()
        writer.writerow({"name": "José", "note": 'says "hello";\nthen leaves'})
        file.seek(0)
        return list(csv.DictReader(file, delimiter=";"))


def reopens_named_temporary_file(message):
    with tempfile.NamedTemporaryFile(suffix=".csv") as file:
        file.write(REPORT)
        file.flush()
        path = Path(file.name)
        content = path.read_text()
    return content, path.exists()


def copies_and_renames_files(message):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "archive/2026").mkdir(parents=True)
        (folder / "report.part").write_bytes(REPORT)
        report = (folder / "report.part").replace(folder / "report.csv")
        shutil.copy(report, folder / "archive/2026")
        return sorted((str(path.relative_to(folder)), path.stat().st_size) for path in folder.rglob("*.csv"))


def copies_own_source_file(message):
    with tempfile.TemporaryDirectory() as folder:
        first_line = Path(shutil.copy2(__file__, folder)).read_text().splitlines()[0]
    return first_line, Path(folder).exists()


def reads_back_large_temporary_file(message):
    content = REPORT * 100_000
    with tempfile.TemporaryFile() as file:
        file.write(content)
        file.seek(0)
        return file.read() == content


def compresses_with_gzip(message):
    import gzip

    compressed = gzip.compress(REPORT)
    with gzip.open(io.BytesIO(compressed), "rt") as file:
        return file.readlines()


def compresses_with_zstd(message):
    from compression import zstd

    return zstd.decompress(zstd.compress(REPORT))


def packs_zip_archive(message):
    import zipfile

    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("reports/märz.csv", REPORT)
    with zipfile.ZipFile(buffer) as archive:
        return [(entry.filename, entry.CRC, archive.read(entry)) for entry in archive.infolist()]


def aggregates_in_sqlite(message):
    import sqlite3

    database = sqlite3.connect(":memory:")
    database.execute("CREATE TABLE orders (customer TEXT, cents INTEGER)")
    database.executemany("INSERT INTO orders VALUES (?, ?)", [("Ada", 1990), ("Bob", 525), ("Ada", 300)])
    totals = database.execute("SELECT customer, sum(cents) FROM orders GROUP BY 1 ORDER BY 1").fetchall()
    database.close()
    return totals


def unpacks_binary_record(message):
    return struct.unpack(">BIqd", bytes.fromhex("01 00000412 0000019d38a7c100 4033e66666666666"))


def pickles_order(message):
    return pickle.loads(pickle.dumps({"amount": Decimal("19.90"), "due": date(2026, 3, 29)}))


def guesses_content_types(message):
    return [mimetypes.guess_type(name) for name in ["invoice.pdf", "photo.JPG", "export.json.gz"]]


def reads_file_that_is_open_for_appending(message):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "audit.log").write_text("received\n")
        with open(Path(folder, "audit.log"), "a+") as log:
            log.seek(0)
            before = log.read()
            log.seek(0)
            log.write("shipped\n")
        return before, Path(folder, "audit.log").read_text()


def keeps_mode_after_chmod(message):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "keys").mkdir(0o700)
        (folder / "keys/new").write_text("secret")
        (folder / "keys/new").chmod(0o400)
        (folder / "keys/new").rename(folder / "keys/key")
        shutil.copytree(folder / "keys", folder / "copy")
        (folder / "copy").rename(folder / "backup")
        return sorted((str(path.relative_to(folder)), oct(path.stat().st_mode)) for path in folder.rglob("*"))


def archives_readable_files(message):
    import tarfile

    with tempfile.TemporaryDirectory() as folder, tarfile.open(fileobj=io.BytesIO(), mode="w") as archive:
        Path(folder, "report.csv").write_bytes(REPORT)
        archive.add(folder, "reports")
        # The other bits depend on the machine's umask.
        return [(entry.name, oct(entry.mode & 0o700), entry.mtime > 0) for entry in archive]


def finds_stale_folders(message):
    with tempfile.TemporaryDirectory() as name:
        new, stale, used = folders = [Path(name, it) for it in ("new", "stale", "used")]
        for folder in folders:
            folder.mkdir()
        for folder in (stale, used):
            os.utime(folder, (0, time.time() - 7200))
        (used / "report.csv").touch()
        return [time.time() - folder.stat().st_mtime > 3600 for folder in (new, stale, used)]
