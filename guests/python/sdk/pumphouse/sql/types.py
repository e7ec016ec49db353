"""The OIDs of PostgreSQL's built-in types. An OID is the number by which the server names a type in `pg_type`."""

#: Lets the server infer the type.
UNKNOWN = 0

BOOL, BYTEA = 16, 17
INT2, INT4, INT8, OID = 21, 23, 20, 26
FLOAT4, FLOAT8, NUMERIC = 700, 701, 1700
CHAR, NAME, TEXT, BPCHAR, VARCHAR = 18, 19, 25, 1042, 1043
DATE, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ, INTERVAL = 1082, 1083, 1266, 1114, 1184, 1186
JSON, JSONB, UUID = 114, 3802, 2950
CIDR, INET, MACADDR = 650, 869, 829

#: For each type, the OID of an array of it.
ARRAY_OF = {
    **{BOOL: 1000, BYTEA: 1001},
    **{INT2: 1005, INT4: 1007, INT8: 1016, OID: 1028},
    **{FLOAT4: 1021, FLOAT8: 1022, NUMERIC: 1231},
    **{CHAR: 1002, NAME: 1003, TEXT: 1009, BPCHAR: 1014, VARCHAR: 1015},
    **{DATE: 1182, TIME: 1183, TIMETZ: 1270, TIMESTAMP: 1115, TIMESTAMPTZ: 1185, INTERVAL: 1187},
    **{JSON: 199, JSONB: 3807, UUID: 2951},
    **{CIDR: 651, INET: 1041, MACADDR: 1040},
}


class TypeGroup:
    """A type object of PEP 249: it is equal to the `type_code` of each of its members."""

    def __init__(self, *members: int):
        self.members = members

    def __eq__(self, other):
        return other is self or other in self.members

    __hash__ = object.__hash__


BINARY = TypeGroup(BYTEA)
DATETIME = TypeGroup(DATE, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ, INTERVAL)
NUMBER = TypeGroup(INT2, INT4, INT8, FLOAT4, FLOAT8, NUMERIC)
ROWID = TypeGroup(OID)
STRING = TypeGroup(CHAR, NAME, TEXT, BPCHAR, VARCHAR)
