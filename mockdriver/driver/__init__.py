"""The CSI services on top of the simulated cloud, and the pipeline that every RPC passes."""
