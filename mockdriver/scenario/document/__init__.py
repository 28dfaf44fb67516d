"""Reads and writes the YAML or JSON document of a scenario. It does not use the scenario models.

`source` turns a file into text, `syntax` turns text into parser events, and `reader` turns events
into data with positions. `writer` goes from data to text. All of them enforce `limits`.
"""
