"""Checks SQLAlchemy's ORM, Core and reflection against PostgreSQL."""

import enum
import gc
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import TestCase
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.dialects.postgresql import ARRAY, JSONB, insert
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

raises = TestCase().assertRaisesRegex

engine = sa.create_engine("postgresql://nobody:wrong@db.example.com/orders", pool_pre_ping=True)
early_connection = engine.connect()


class State(enum.Enum):
    OPEN = 1
    PAID = 2


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(sa.String(20), unique=True)
    state: Mapped[State] = mapped_column(default=State.OPEN)
    history = mapped_column(ARRAY(sa.Enum(State)))
    price = mapped_column(sa.Numeric(30, 2))
    weight: Mapped[float | None]
    token: Mapped[UUID | None]
    label: Mapped[bytes | None]
    wait: Mapped[timedelta | None]
    due = mapped_column(sa.DateTime(timezone=True))
    tags = mapped_column(ARRAY(sa.Text))
    details = mapped_column(JSONB)
    note = mapped_column(sa.JSON)


FIELDS = {
    "state": State.PAID,
    "history": [State.OPEN, State.PAID],
    "price": Decimal("12345678901234567890.12"),
    "weight": 0.1,
    "token": UUID(int=7),
    "label": b"\x00\xff",
    "wait": timedelta(1, 2, 3),
    "due": datetime(2026, 12, 24, tzinfo=timezone.utc),
    "tags": ['a"b', None],
    "details": {"items": [{"size": 3}]},
    "note": "text",
}


def run():
    Base.metadata.create_all(engine)
    for check in [orm, core, abandoned_session, reflection]:
        check()


def names() -> list[str]:
    return early_connection.scalars(sa.select(Order.name).order_by(Order.name)).all()


def orm():
    with Session(engine) as session:
        session.add_all([Order(name="a", **FIELDS), Order(name="b")])
        session.commit()

        has_size = Order.details[("items", 0, "size")].as_integer() == 3
        order = session.scalars(sa.select(Order).where(has_size, Order.tags.contains(['a"b']))).one()
        assert {name: getattr(order, name) for name in FIELDS} == FIELDS

        session.delete(order)
        session.flush()
        session.rollback()

        session.add(Order(name="c"))
        with raises(sa.exc.IntegrityError, "orders_name_key"), session.begin_nested():
            session.add(Order(name="a"))
        session.commit()

        session.add(Order(name="never committed"))
        session.flush()
    assert names() == ["a", "b", "c"]


def core():
    upsert = insert(Order).values(name="b", price=5)
    upsert = upsert.on_conflict_do_update(index_elements=["name"], set_={"price": upsert.excluded.price})

    # The reader's rollback must not undo the writer's commit.
    with engine.connect() as reader:
        assert reader.scalar(sa.select(Order.id % 2).where(Order.name.startswith("b"))) == 0
        with engine.begin() as writer:
            assert writer.execute(upsert.returning(Order.id, Order.state)).one() == (2, State.OPEN)
    assert early_connection.scalar(sa.text("SELECT price FROM orders WHERE name = :name"), {"name": "b"}) == 5


def abandoned_session():
    Session(engine).execute(sa.select(Order))
    gc.collect()
    assert engine.pool.checkedout() == 1 and names() == ["a", "b", "c"]


def reflection():
    table = sa.Table("orders", sa.MetaData(), autoload_with=engine)
    assert table.c.state.type.enums == ["OPEN", "PAID"] and table.c.price.type.precision == 30
    assert table.primary_key.columns.keys() == ["id"]
    assert [index["column_names"] for index in sa.inspect(engine).get_indexes("orders")] == [["name"]]
