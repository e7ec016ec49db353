"""Encodings, patterns and text formats."""

import difflib
import html
import re
import textwrap
import tomllib
import unicodedata
from email import message_from_bytes, policy
from email.message import EmailMessage
from string import Template
from urllib.parse import parse_qs, urlencode, urljoin, urlsplit
from xml.etree import ElementTree


def decodes_windows_1252(message):
    return b"\x93Caf\xe9\x94 costs \x803".decode("windows-1252")


def encodes_shift_jis(message):
    return "請求書".encode("shift_jis")


def encodes_international_domain(message):
    return "bücher.example".encode("idna")


def makes_slug(message):
    letters = unicodedata.normalize("NFKD", "Crème Brûlée für José!").encode("ascii", "ignore").decode()
    return re.sub(r"\W+", "-", letters.lower()).strip("-")


def extracts_order_references(message):
    pattern = re.compile(r"\b(?P<kind>order|invoice)\s+#?(?P<number>\d+)", re.IGNORECASE)
    return [match.groupdict() for match in pattern.finditer("Re: Order #1042 and INVOICE 77")]


def fills_and_wraps_template(message):
    template = Template("Dear $name, your order $order has left our warehouse and arrives on Monday.")
    return textwrap.wrap(template.substitute(name=html.escape("Smith & Sons"), order=1042), width=30)


def builds_and_parses_url(message):
    query = urlencode({"search": "thé & café", "tag": ["new", "sale"]}, doseq=True)
    url = urljoin("https://shop.example/api/orders/", f"../products?{query}")
    return url, parse_qs(urlsplit(url).query)


def reads_xml_order(message):
    order = ElementTree.fromstring('<order xmlns="urn:shop"><item count="2">Tea &amp; milk</item></order>')
    return [(item.text, item.get("count")) for item in order.findall("shop:item", {"shop": "urn:shop"})]


def reads_toml_settings(message):
    return tomllib.loads("[retry]\nattempts = 3\ndelays = [0.5, 2.0]\nsince = 2026-03-29")


def builds_and_parses_mail(message):
    mail = EmailMessage()
    mail["Subject"] = "Rechnung für März"
    mail.set_content("Grüße")
    mail.add_attachment(b"%PDF", maintype="application", subtype="pdf", filename="invoice.pdf")

    parsed = message_from_bytes(mail.as_bytes(), policy=policy.default)
    filenames = [attachment.get_filename() for attachment in parsed.iter_attachments()]
    return str(parsed["Subject"]), parsed.get_body().get_content(), filenames


def suggests_city_for_typo(message):
    return difflib.get_close_matches("Hamburk", ["Hamburg", "Homburg", "Hanover", "Berlin"])
