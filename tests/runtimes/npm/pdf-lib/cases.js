import { PDFDocument, StandardFonts } from "pdf-lib";

export async function readme() {
  const invoice = await PDFDocument.create();
  invoice.setTitle("Invoice 7");
  const font = await invoice.embedFont(StandardFonts.Helvetica);
  const page = invoice.addPage([595, 842]);
  page.drawText("Total: 16.50 €", { x: 50, y: 780, size: 18, font });
  invoice.getForm().createTextField("customer").setText("Tea & Co");

  const loaded = await PDFDocument.load(await invoice.save());
  const customer = loaded.getForm().getTextField("customer").getText();
  return [loaded.getTitle(), loaded.getPage(0).getSize(), customer, font.widthOfTextAtSize("Total", 18)];
}
