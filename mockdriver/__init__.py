"""mockdriver: the reference mock CSI driver for KEP-6011, backed by a simulated cloud."""

import sys

from mockdriver.deprecated import MovedModules

__version__ = "0.8.0"

sys.meta_path.append(MovedModules())
