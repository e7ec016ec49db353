"""Amounts, rounding and statistics."""

import json
import math
import statistics
from dataclasses import asdict, dataclass
from decimal import ROUND_HALF_EVEN, ROUND_HALF_UP, Decimal, Inexact, localcontext
from fractions import Fraction
from itertools import groupby
from operator import itemgetter

CENT = Decimal("0.01")


def rounds_to_cents(message):
    amounts = [Decimal("2.665"), Decimal("2.675"), Decimal("-0.005")]
    return [(amount.quantize(CENT, ROUND_HALF_UP), amount.quantize(CENT, ROUND_HALF_EVEN)) for amount in amounts]


def groups_thousands(message):
    return f"{1234567.5:,.2f}", f"{Decimal('-9876543.215'):>16,.2f}", f"{0.0725:.1%}"


def totals_invoice(message):
    @dataclass(frozen=True)
    class Line:
        product: str
        quantity: int
        price: Decimal

    lines = [Line("tea", 3, Decimal("4.99")), Line("pot", 1, Decimal("24.50"))]
    net = sum(line.quantity * line.price for line in lines)
    return {"lines": [asdict(line) for line in lines], "gross": (net * Decimal("1.19")).quantize(CENT)}


def splits_payment_by_shares(message):
    total = 10_001
    shares = [Fraction(1, 2), Fraction(1, 3), Fraction(1, 6)]
    parts = [math.floor(total * share) for share in shares]
    parts[0] += total - sum(parts)
    return parts


def computes_loan_payment(message):
    rate = 0.049 / 12
    return round(250_000 * rate / (1 - math.pow(1 + rate, -360)), 2)


def parses_json_amounts_exactly(message):
    payment = json.loads('{"id": 9007199254740993, "amount": 19.90, "fee": 0.1}', parse_float=Decimal)
    return json.dumps({**payment, "net": payment["amount"] - payment["fee"]}, default=str)


def traps_inexact_division(message):
    with localcontext(traps=[Inexact]):
        try:
            return Decimal(100) / 3
        except Inexact:
            return "needs rounding"


def summarizes_order_values(message):
    values = [19.9, 5.25, 102.0, 48.75, 33.1, 7.8]
    return math.fsum(values), statistics.median(values), statistics.stdev(values), statistics.quantiles(values)


def totals_by_currency(message):
    payments = [("USD", 3_000_000_000), ("EUR", 1250), ("USD", 2_500_000_000), ("JPY", 900)]
    groups = groupby(sorted(payments), key=itemgetter(0))
    return {currency: sum(cents for _, cents in group) for currency, group in groups}
