"""Scenario files, from YAML to a simulated cloud and back.

`loader` is the entry point. It parses a file with `document`, validates it against the pydantic
models in `model`, and has `build` create the cloud. `report` gives each error its position.
`cloud_data` goes the other way, for export. Story steps are read by `mockdriver.story`.
"""
