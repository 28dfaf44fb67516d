"""The node agent, which relays CSI calls to the controller and performs the mounts."""
