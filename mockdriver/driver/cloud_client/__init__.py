"""The driver's client for the cloud API, with retries, batching and read-your-writes."""

from mockdriver.driver.cloud_client.client import CloudClient

__all__ = ["CloudClient"]
