module sql

go 1.25

require orders v0.0.0

replace orders => ../../examples/orders
