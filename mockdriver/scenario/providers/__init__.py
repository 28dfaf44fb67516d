"""Cloud providers. Each YAML file in this directory defines one; `profile.py` has the format."""

from pathlib import Path

FILES = {path.stem: path for path in sorted(Path(__file__).parent.glob("*.yaml"))}
