"""A file that fills up."""

from __future__ import annotations

import errno
import io
import os
from typing import Any


class LimitedFile(io.BytesIO):
    """A file that raises ENOSPC after `free_bytes` bytes."""

    free_bytes = 10**9

    def write(self, data: Any) -> int:
        if not self.free_bytes:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        written = super().write(data[: self.free_bytes])
        self.free_bytes -= written
        return written
