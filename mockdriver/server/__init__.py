"""Assembles the cloud, driver, journal and sockets into a server."""
