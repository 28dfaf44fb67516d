"""Loads scenario files into a simulated cloud, and exports a cloud as a scenario.

`loader` is the entry point. It parses a file with `document`, validates it against the pydantic
models in `model`, and has `build` create the cloud. `report` gives each error its position.
`cloud_data` exports a cloud. Story steps are read by `mockdriver.story`.
"""
