"""The external-attacher's half of KEP-6011, as a sidecar for any CSI driver.

It uses only CSI and the Kubernetes API. See docs/reference/node-info-sidecar.md.
"""
