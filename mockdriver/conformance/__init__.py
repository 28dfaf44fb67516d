"""Checks any CSI driver's half of KEP-6011, using only CSI calls."""
