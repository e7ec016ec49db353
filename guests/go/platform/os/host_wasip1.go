package os

// internal/host runs the goroutines before and after each call of the handler. Importing it from os links it into every
// handler, even one that doesn't use the network.
import _ "internal/host"
