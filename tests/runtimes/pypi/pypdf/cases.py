import io

from pypdf import PdfReader, PdfWriter

INVOICE = b"""%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents 4 0 R
/Resources<</Font<</F1<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>> endobj
4 0 obj <</Length 40>> stream
BT /F1 18 Tf 50 780 Td (Invoice 7) Tj ET
endstream endobj
"""


def _add_index(objects):
    """Completes a PDF file with the table of its objects' offsets."""
    rows = b"".join(b"%010d 00000 n \n" % objects.index(b"%d 0 obj" % number) for number in range(1, 5))
    trailer = b"trailer <</Size 5/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF\n" % len(objects)
    return objects + b"xref\n0 5\n0000000000 65535 f \n" + rows + trailer


def readme(message):
    writer = PdfWriter()
    for _ in range(2):
        writer.append(io.BytesIO(_add_index(INVOICE)))
    writer.pages[1].rotate(90)
    merged = io.BytesIO()
    writer.write(merged)
    return [(page.extract_text(), page.rotation) for page in PdfReader(merged).pages]
