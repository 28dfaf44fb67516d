"""Code shared by the HTTP servers: binding, access control and the server thread."""
