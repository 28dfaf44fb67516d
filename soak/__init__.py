"""The soak test, `make soak`: mixed CSI traffic and disruptions against real servers."""
