"""Size limits of a scenario document."""

from mockdriver.validation.mistakes import InvalidInput

MAX_BYTES = 32 * 1024 * 1024
MAX_VALUES = 2_000_000
"""Keys, scalars and collections. An alias counts as the values that it refers to."""
MAX_DEPTH = 40


def check_size(*, values: int = 0, size: int = 0, depth: int = 0) -> None:
    """Raise InvalidInput if a document exceeds a limit."""
    if values > MAX_VALUES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_VALUES:,} keys and values")
    if size > MAX_BYTES:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_BYTES // 2**20} MiB")
    if depth > MAX_DEPTH:
        raise InvalidInput((), f"the document exceeds the limit of {MAX_DEPTH} nesting levels")
