//go:build wasip1

package main

import _ "cases/pumphouse/sqldriver"

const driverName = "pumphouse"
