"""The Go module rewrites the same request fields as Python does."""

import re

from mockdriver.validation.request_fields import _NULL_STRINGS, COUNT_FIELDS
from tests.packaging.tree import ROOT


def test_go_has_the_tables_of_python():
    source = (ROOT / "go/request_values.go").read_text()

    assert dict(re.findall(r'"Instance\.(\w+)": +"(\w+)"', source)) == COUNT_FIELDS
    assert dict(re.findall(r'"([\w.]+)": +`"(\w*)"`', source)) == _NULL_STRINGS
