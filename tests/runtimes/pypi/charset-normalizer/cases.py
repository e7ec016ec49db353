from charset_normalizer import from_bytes


def readme(message):
    text = "Здравствуйте! Ваш заказ отправлен сегодня утром. Спасибо, что выбрали наш магазин."
    matches = [from_bytes(text.encode(encoding)).best() for encoding in ["cp1251", "utf-8", "utf-16"]]
    return [(match.encoding, str(match) == text) for match in matches]
