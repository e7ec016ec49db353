package os

// Every handler needs the life cycle in this package, also one that doesn't use the network.
import _ "internal/host"
