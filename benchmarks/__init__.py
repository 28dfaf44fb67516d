"""Speed and memory measurements. docs/performance.md describes the method."""
