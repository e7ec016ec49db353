import ExcelJS from "exceljs";

export async function readme() {
  const report = new ExcelJS.Workbook();
  const sheet = report.addWorksheet("Sales");
  sheet.addRow(["Product", "Total", "Day"]).font = { bold: true };
  sheet.addRow(["Café", 16.5, new Date("2024-03-01T00:00:00Z")]);
  sheet.addRow(["Sum", { formula: "SUM(B2:B2)", result: 16.5 }]);

  const loaded = await new ExcelJS.Workbook().xlsx.load(await report.xlsx.writeBuffer());
  const sales = loaded.getWorksheet("Sales");
  return [sales.getSheetValues(), sales.getCell("A1").font];
}
