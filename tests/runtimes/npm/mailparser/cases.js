import { simpleParser } from "mailparser";

const SOURCE = `From: Ana <ana@example.com>
Subject: =?UTF-8?Q?Caf=C3=A9_invoice?=
Date: Fri, 01 Mar 2024 10:00:00 +0100
Content-Type: multipart/mixed; boundary=part

--part
Content-Type: text/plain; charset=iso-8859-1
Content-Transfer-Encoding: quoted-printable

Gr=FC=DFe
--part
Content-Type: text/csv
Content-Disposition: attachment; filename=invoice.csv
Content-Transfer-Encoding: base64

QS0xLDQuNQ==
--part--
`;

export async function readme() {
  const mail = await simpleParser(SOURCE);
  const attachments = mail.attachments.map((file) => [file.filename, String(file.content), file.checksum]);
  return [mail.from.value, mail.subject, mail.date, mail.text, attachments];
}
