"""The CSI services, backed by the simulated cloud, and the pipeline that processes every RPC."""
