from xml.etree import ElementTree

from mockdriver.junit import Case, to_xml


def test_junit_report_counts_outcomes_and_escapes_user_text():
    text = "<b>\x00\udcff\nsecond line"
    cases = [Case("a", output="warning"), Case(text, "failure", text), Case("c", "skipped")]

    root = ElementTree.fromstring(to_xml({"one": cases, "two": [Case("d", "error", "invalid")]}))

    assert root.attrib == {"tests": "4", "failures": "1", "errors": "1"}
    assert [suite.get("skipped") for suite in root] == ["1", "0"]
    assert [suite.get("tests") for suite in root] == ["3", "1"]
    assert root.findtext(".//system-out") == "warning"
    assert root.findtext(".//failure") == "<b>\\x00\\udcff\nsecond line"
    assert root.find(".//failure").get("message") == "<b>\\x00\\udcff"
