"""Node-side storage: the mount tables, target paths and volume data."""
