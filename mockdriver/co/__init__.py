"""The reference CO, which makes the CSI calls of the kubelet and external-attacher.

It depends only on a driver's sockets and on csi_spec, so it works with any CSI driver.
"""
