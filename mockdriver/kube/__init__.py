"""What the controller and its init container request from the Kubernetes API."""
