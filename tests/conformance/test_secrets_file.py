import pytest

from mockdriver.cli.secrets_file import read_secrets
from tests.conformance.stub_driver import invoke


@pytest.fixture
def file(tmp_path):
    return tmp_path / "secrets.yaml"


@pytest.mark.parametrize("value", ["!hunter2", "! hunter2", "!a hunter2", "!!binary hunter2"])
def test_value_that_yaml_reads_as_a_tag_is_rejected(stub, file, value):
    file.write_text(f"user: a\npassword: {value}\n")
    driver = stub()

    result = invoke(driver.endpoint, "--secrets", file)

    assert (result.exit_code, driver.requests, "hunter2" in result.output) == (2, [], False)
    assert "'--secrets': line 2: YAML reads a leading \"!\" as a tag" in result.stderr


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("password: &hunter2", "anchor"),
        ("password: &a hunter2", "anchor"),
        ("password: #hunter2", "the rest of the line"),
        ("password: a #hunter2", "the rest of the line"),
        ("password:", "empty"),
        ("password: |", "empty"),
        ("{password: a,hunter2}", "empty"),
        ("password: a\n  hunter2", "joins"),
        ("password: 'a\n  hunter2'", "joins"),
        ("password: >\n  hunter2\n", "joins"),
        (r'password: "a\thunter2"', "backslash"),
        ("password: a\npassword: hunter2", "repeated"),
        ('{"password": "a", "password": "hunter2"}', "repeated"),
    ],
)
def test_value_that_may_be_misread_causes_a_warning(stub, file, text, warning):
    file.write_text(text)

    result = invoke(stub().endpoint, "--secrets", file)

    assert (result.exit_code, "hunter2" in result.output) == (0, False)
    assert result.stderr.startswith("warning: --secrets: ")
    assert warning in result.stderr


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(
    ("source", "value"),
    [
        *((text, text) for text in ("007", "1e3", "no", "null", "~", "a#b!", r"a\tb")),
        ("'!a #b' # a comment", "!a #b"),
        ("''", ""),
        ("!!str 1", "1"),
        ("|\n  a\n  b\n", "a\nb\n"),
        ("&shared a\nother: *shared", "a"),
    ],
)
def test_unambiguous_value_is_read_without_a_warning(file, source, value, encoding):
    file.write_text(f"# A comment\npassword: {source}\n", encoding)

    secrets, warnings = read_secrets(file)

    assert (secrets["password"], warnings) == (value, [])
