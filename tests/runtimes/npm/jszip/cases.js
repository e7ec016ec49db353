import JSZip from "jszip";

export async function readme() {
  const zip = new JSZip();
  zip.file("note.txt", "Invoices for März");
  zip.folder("invoices").file("7.csv", "A-1,4.5\n".repeat(200));
  const bytes = await zip.generateAsync({ type: "uint8array", compression: "DEFLATE" });

  const loaded = await JSZip.loadAsync(bytes);
  const invoice = await loaded.file("invoices/7.csv").async("string");
  return [
    Object.keys(loaded.files),
    await loaded.file("note.txt").async("string"),
    invoice.length,
    bytes.length < 1000,
  ];
}
