"""The Container Storage Interface as Python modules, compiled from csi.proto at install time.

Use `from csi_spec import csi_pb2, csi_pb2_grpc`. This file imports neither submodule, so a program
that needs only the messages does not load gRPC.
"""
