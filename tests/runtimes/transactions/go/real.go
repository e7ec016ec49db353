//go:build !wasip1

package main

import _ "github.com/lib/pq"

const driverName = "postgres"
