"""Only its owner may read the state file, because the mount flags in it can contain secrets."""

import stat

from mockdriver.runtime import VirtualRuntime
from mockdriver.state.state_file import StateFile


def modes_while_open(path):
    file = StateFile(path, VirtualRuntime().lock())
    file.open()
    file.write({("kind", "key"): "text"})
    modes = {item.name: stat.S_IMODE(item.stat().st_mode) for item in path.parent.iterdir()}
    file.close()
    return modes


def test_new_state_file_and_its_sqlite_side_files_are_private(tmp_path, caplog):
    for _ in range(2):
        assert modes_while_open(tmp_path / "s.db") == {"s.db": 0o600, "s.db-wal": 0o600}
    assert caplog.messages == []


def test_state_file_readable_by_others_keeps_its_mode_and_causes_a_warning(tmp_path, caplog):
    modes_while_open(tmp_path / "s.db")
    (tmp_path / "s.db").chmod(0o640)

    assert modes_while_open(tmp_path / "s.db")["s.db"] == 0o640
    (message,) = caplog.messages
    assert "has mode 0640" in message
