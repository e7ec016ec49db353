import chevron


def readme(message):
    template = "Hello {{name}}: {{#lines}}{{> line}}{{/lines}}{{^paid}}Please pay.{{/paid}}"
    order = {"name": "Tea & Co", "paid": False, "lines": [{"sku": "A-1", "quantity": 2}]}
    return chevron.render(template, order, partials_dict={"line": "{{quantity}} × {{sku}}. "})
