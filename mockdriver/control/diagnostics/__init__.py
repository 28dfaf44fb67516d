"""The control API's Diagnostics service: timelines, problem groups and searches."""
