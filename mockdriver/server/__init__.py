"""The composition root: assembles the cloud, driver, journal and sockets into a server."""
