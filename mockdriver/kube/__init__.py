"""What the controller and its init containers request from the Kubernetes API."""
