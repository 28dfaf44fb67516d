"""Speed and memory measurements. docs/limits.md describes the method."""
