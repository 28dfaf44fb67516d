from base64 import b64encode, urlsafe_b64encode

import pytest

from mockdriver.conformance.redaction import Redactor
from tests.conformance.stub_driver import invoke, refuse


@pytest.mark.parametrize("encode", [b64encode, urlsafe_b64encode])
@pytest.mark.parametrize("user", ["bob", "anna", "admin"])
@pytest.mark.parametrize("password", ["pw1", "hunter2", "???>>>~~~???>>>", "pässwörd"])
@pytest.mark.parametrize("rest", ["", "@host"])
def test_secret_is_masked_at_every_base64_alignment(encode, user, password, rest):
    text = encode(f"{user}:{password}{rest}".encode()).decode()

    before, _, after = Redactor([password]).redact(text).partition("***")

    # Each character holds six bits. The one on each side of the mask may straddle the boundary.
    assert 6 * (len(before) - 1) < 8 * len(f"{user}:")
    assert 6 * (len(after.rstrip("=")) - 2) < 8 * len(rest)


@pytest.mark.parametrize("output", ["text", "json"])
def test_basic_authorization_header_is_masked_in_every_output(stub, tmp_path, output):
    token = b64encode(b"user:correct-horse").decode()
    (tmp_path / "secrets").write_text("password: correct-horse")
    driver = stub(DeleteVolume=refuse("INTERNAL", message=f"Basic {token}"))
    flags = ("--secrets", tmp_path / "secrets", "--junit", tmp_path / "junit.xml")

    result = invoke(driver.endpoint, "--attach", f"--output={output}", *flags)

    assert "Basic dXNlcjp***" in result.stderr
    assert token[8:14] not in result.output + (tmp_path / "junit.xml").read_text()
