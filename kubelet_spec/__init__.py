"""The kubelet's plugin registration API as Python modules, compiled at install time.

Use `from kubelet_spec import pluginregistration_pb2, pluginregistration_pb2_grpc`.
"""
