"""The protocol between node agents and the controller, and the controller's side of it."""
