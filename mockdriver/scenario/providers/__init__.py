"""Cloud providers. Each YAML file here defines one; `provider_model.py` has the format."""

from pathlib import Path

FILES = {path.stem: path for path in sorted(Path(__file__).parent.glob("*.yaml"))}
