"""Calls functions that were written for another platform. engine/app.py calls `handle(message)` directly."""
