import io
import zipfile

import xlsxwriter


def readme(message):
    file = io.BytesIO()
    with xlsxwriter.Workbook(file) as report:
        sheet = report.add_worksheet("Sales")
        sheet.write_row("A1", ["Product", "Total"], report.add_format({"bold": True}))
        sheet.write_row("A2", ["Café", 16.5])
        sheet.write("B3", "=SUM(B2:B2)")
    with zipfile.ZipFile(file) as archive:
        return [archive.read(name).decode() for name in ["xl/worksheets/sheet1.xml", "xl/sharedStrings.xml"]]
