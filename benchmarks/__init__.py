"""Speed and memory measurements. docs/project/measurements.md describes the method."""
