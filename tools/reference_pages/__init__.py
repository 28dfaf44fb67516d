"""Generates the pages of docs/reference that are derived entirely from the code."""
