from tools import node_images


def test_unchanged_images_are_imported_once_regardless_of_order(tmp_path, monkeypatch):
    listed = ["example.com/busybox:1", "example.com/agnhost:2"]
    imports = []

    def run(*command):
        if node_images._UNPACK in command:
            imports.append(command)
            node_images.UNPACKED.mkdir(exist_ok=True)
        return "\n".join(listed)

    monkeypatch.setattr(node_images, "_run", run)
    monkeypatch.setattr(node_images, "IMAGES", tmp_path)
    monkeypatch.setattr(node_images, "UNPACKED", tmp_path / "containerd")
    for _ in range(2):
        node_images._unpack({node_images.DEBIAN: "1234"}, node_images._suite_image_aliases())
        listed.reverse()

    assert len(imports) == 1
