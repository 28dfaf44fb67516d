"""Checks that a CSI driver meets the driver requirements of KEP-6011, using only CSI calls."""
