import phonenumbers


def readme(message):
    phones = [phonenumbers.parse(text, "DE") for text in ["030 901820", "+1 (202) 555-0142", "+44 20 79"]]
    style = phonenumbers.PhoneNumberFormat.INTERNATIONAL
    return [(phonenumbers.format_number(phone, style), phonenumbers.is_valid_number(phone)) for phone in phones]
