import fastjsonschema


def readme(message):
    properties = {"sku": {"type": "string", "pattern": "^[A-Z]-[0-9]+$"}, "quantity": {"type": "integer", "default": 1}}
    validate = fastjsonschema.compile({"type": "object", "properties": properties, "required": ["sku"]})
    accepted = validate({"sku": "A-1"})
    try:
        return validate({"sku": "tea"})
    except fastjsonschema.JsonSchemaValueException as error:
        return accepted, error.message
