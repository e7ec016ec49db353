"""Changes that other people's libraries need in a handler."""
