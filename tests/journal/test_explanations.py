from mockdriver.journal.explanations import EXPLANATIONS
from mockdriver.journal.violations import Hazard, Rule


def test_every_violation_and_warning_has_an_explanation_that_names_the_client():
    assert set(EXPLANATIONS) == {*Rule, *Hazard}
    assert [text for text in EXPLANATIONS.values() if not text.startswith("The client ")] == []
