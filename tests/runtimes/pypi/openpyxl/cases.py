import io
from datetime import date

from openpyxl import Workbook, load_workbook


def readme(message):
    report = Workbook()
    for row in [("Product", "Total", "Day"), ("Café", 16.5, date(2024, 3, 1)), ("Sum", "=SUM(B2:B2)")]:
        report.active.append(row)
    file = io.BytesIO()
    report.save(file)
    return list(load_workbook(file).active.values)
