import io
import json

import avro.schema
from avro.datafile import DataFileReader, DataFileWriter
from avro.io import DatumReader, DatumWriter


def readme(message):
    fields = [{"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]}]
    schema = avro.schema.parse(json.dumps({"type": "record", "name": "Order", "fields": fields}))
    file = io.BytesIO()
    writer = DataFileWriter(file, DatumWriter(), schema, codec="deflate")
    writer.append({"id": 7, "note": "Café"})
    writer.append({"id": 8, "note": None})
    writer.flush()
    return list(DataFileReader(io.BytesIO(file.getvalue()), DatumReader()))
