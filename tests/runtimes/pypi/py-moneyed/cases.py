from moneyed import EUR, Money
from moneyed.l10n import format_money


def readme(message):
    net = Money("499.99", EUR) * 3 + Money("4.90", EUR)
    total = (net + 19 % net).round(2)
    return total, total.get_amount_in_sub_unit(), format_money(total, locale="de_DE")
