"""Build the images for e2e nodes that run real containers: `python -m tools.node_images`.

No registry is required. The images are built from Debian packages, the project's Dockerfile and the
e2e suite's Go programs. Unchanged images are not rebuilt. Standard library only.
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from cluster.builds.kubernetes_programs import BINARIES, programs, sidecar_names
from cluster.builds.real_node import DEBIAN_KEYRING
from tools.bootstrap import CACHE, ROOT
from tools.file_lock import file_lock

IMAGES = CACHE / "kubernetes" / "images"
UNPACKED = IMAGES / "containerd"
"""A containerd root directory that contains all images. Each node copies it."""

DEBIAN_RELEASE = "bookworm"
DEBIAN = "localhost/debian:e2e"
"""Debian with Python. Its default command sleeps, so it also serves as the pause image."""

DRIVER = "docker.io/library/mockdriver:dev"
"""The full name of `mockdriver:dev`, which the manifests use."""

RELEASE_DRIVERS = {commit: f"localhost/mockdriver:{commit}" for commit in ("fbde1f3", "cef37169")}
"""The driver image of each release that an upgrade test starts from.

An image is built only if the git history contains its commit.
"""

_AGNHOST = "localhost/agnhost:e2e"
_BASH = "localhost/bash:e2e"
_SUITE_SUBSTITUTES = {
    "agnhost": _AGNHOST,
    "busybox": _BASH,
    "glibc-dns-testing": _BASH,
    # The storage tests run only a shell in the nginx image.
    "nginx": _BASH,
}
"""Local substitutes for the images that Kubernetes' storage suite uses."""

# media-types satisfies a dependency of Python for which apt would otherwise install perl.
_PACKAGES = ("media-types", "python3-venv")
_EXCLUDED_PATHS = ("/usr/share/doc/*", "/usr/share/locale/*", "/usr/share/man/*")
_DEBIAN_ETC = IMAGES / "etc"
_CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
_PIP_NETWORK_SETTINGS = {"extra-index-url", "index-url", "proxy", "trusted-host"}
"""The host's pip settings that image builds also need."""

_DEBIAN_FILE = """\
FROM scratch
ADD debian.tar /
COPY etc /etc
RUN ln -s python3 /usr/bin/python
CMD ["sleep", "infinity"]
"""

# containerd must not read the host's settings. The disabled plugins would create host directories.
_UNPACK = """\
mount -t tmpfs tmpfs /run
[ ! -d /etc/containerd ] || mount -t tmpfs tmpfs /etc/containerd
cat >/run/containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
END
containerd --config=/run/containerd.toml --root="$1" --address=/run/containerd.sock >/run/log 2>&1 &
images() { ctr --address=/run/containerd.sock --namespace=k8s.io images "$@"; }
until images list --quiet; do kill -0 $! || { cat /run/log; exit 1; }; sleep 0.1; done 2>/run/errors
# The garbage collection at startup can delete layers that an import shares with the replaced image.
for archive in "$2"/*.tar; do images import "$archive" || images import "$archive" || exit; done
shift 2
while [ $# != 0 ]; do images tag --force "$1" "$2" || exit; shift 2; done
kill $! && wait $!
"""

_AGNHOST_FILE = f"""\
FROM {DEBIAN}
COPY agnhost /agnhost
ENTRYPOINT ["/agnhost"]
CMD ["pause"]
"""


_BASH_FILE = f"""\
FROM {DEBIAN}
RUN ln -sf bash /bin/sh
"""
"""An image whose /bin/sh is bash. The storage suite's scripts do not run in Debian's default sh."""


def main(
    command_of: Callable[[str], list[str]] = lambda name: [str(BINARIES / name)],
    *,
    test_images: bool = True,
    release_images: bool = False,
) -> None:
    """Build the images and import them into the containerd root directory UNPACKED.

    `command_of` takes a sidecar's name, and returns the path of its binary followed by its flags.
    `test_images` adds the images of the storage suite, which need programs that are compiled from
    Kubernetes. `release_images` adds those of the upgrade tests.
    """
    with file_lock("node-images"):
        started = time.monotonic()
        _debian_inputs()
        built = {
            DEBIAN: _build(DEBIAN, IMAGES, _DEBIAN_FILE),
            DRIVER: _build(DRIVER, ROOT, (ROOT / "Dockerfile").read_text(encoding="utf-8")),
        }
        for program in programs():
            if program.name in sidecar_names():
                image = f"registry.k8s.io/sig-storage/{program.name}:{program.version}"
                built[image] = _build(image, *sidecar_recipe(*command_of(program.name)))
        if test_images:
            built |= _build_test_images()
        if release_images:
            built |= _build_release_images()
        _unpack(built, _suite_image_aliases() if test_images else {})
        print(f"node_images: ready after {time.monotonic() - started:.0f} s", flush=True)


def debian_only() -> None:
    """Make sure that UNPACKED has the current DEBIAN image, which is all that a plain pod needs.

    This runs buildah only if the image's inputs have changed, or if another image has replaced it.
    """
    with file_lock("node-images"):
        inputs = _debian_inputs()
        if _read_stamp(_DEBIAN_ETC) != f"{inputs} {_unpacked_ids().get(DEBIAN)}":
            id = _build(DEBIAN, IMAGES, _DEBIAN_FILE)
            _unpack({DEBIAN: id}, {})
            _write_stamp(_DEBIAN_ETC, f"{inputs} {id}")


def debian_files() -> tuple[Path, Path]:
    """Return the archive that DEBIAN is built from, and a directory of additions to its /etc."""
    with file_lock("node-images"):
        _debian_inputs()
    return IMAGES / "debian.tar", _DEBIAN_ETC


def add(recipes: dict[str, tuple[Path, str]]) -> None:
    """Add images to UNPACKED. Each name maps to a build context and the text of a Dockerfile."""
    debian_only()
    with file_lock("node-images"):
        _unpack({image: _build(image, *recipe) for image, recipe in recipes.items()}, {})


def _debian_inputs() -> str:
    """Update the files that DEBIAN is built from, and return a hash of them and its Dockerfile."""
    IMAGES.mkdir(parents=True, exist_ok=True)
    archive = IMAGES / "debian.tar"
    _bootstrap_debian(archive)
    _copy_settings(_DEBIAN_ETC)
    status = archive.stat()
    files = sorted(path for path in _DEBIAN_ETC.rglob("*") if path.is_file())
    inputs = (_DEBIAN_FILE, status.st_size, status.st_mtime_ns, [f.read_bytes() for f in files])
    return hashlib.sha256(repr(inputs).encode()).hexdigest()


def extract_release(commit: str, directory: Path) -> bool:
    """Extract a release's source tree. Return False if git or that commit is unavailable."""
    if shutil.which("git") is None:
        return False
    command = ["git", "archive", commit]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode == 0:
        subprocess.run(["tar", "--extract"], cwd=directory, input=archive.stdout, check=True)
    return archive.returncode == 0


def _bootstrap_debian(archive: Path) -> None:
    """Create a tar archive of a minimal Debian root file system, unless it is up to date."""
    options = [
        *("--variant=minbase", f"--include={','.join(_PACKAGES)}", "--dpkgopt=force-unsafe-io"),
        *(f"--dpkgopt=path-exclude={pattern}" for pattern in _EXCLUDED_PATHS),
        *(f"--keyring={DEBIAN_KEYRING}", DEBIAN_RELEASE),
    ]
    if _read_stamp(archive) == str(options):
        return
    print(f"node_images: Debian {DEBIAN_RELEASE} …", flush=True)
    partial = archive.with_suffix(".unfinished")
    _run("mmdebstrap", "--format=tar", *options, str(partial))
    partial.rename(archive)
    _write_stamp(archive, str(options))


def _copy_settings(etc: Path) -> None:
    """Copy the host's pip network settings and CA certificates into the images' /etc."""
    settings = _run(sys.executable, "-m", "pip", "config", "list")
    found = re.findall(r"^(?:global|install|:env:)\.([a-z-]+)='(.*)'$", settings, re.MULTILINE)
    lines = [f"{name} = {value}" for name, value in found if name in _PIP_NETWORK_SETTINGS]
    shutil.rmtree(etc, ignore_errors=True)
    etc.mkdir()
    if _CERTIFICATES.exists():
        lines.append(f"cert = {_CERTIFICATES}")
        copy = etc / _CERTIFICATES.relative_to("/etc")
        copy.parent.mkdir(parents=True)
        shutil.copyfile(_CERTIFICATES, copy)
    (etc / "pip.conf").write_text("\n".join(["[global]", *lines, ""]), encoding="utf-8")


def _build(image: str, context: Path, file: str) -> str:
    """Build an image from the text of a Dockerfile, and return its id."""
    print(f"node_images: {image} …", flush=True)
    with tempfile.NamedTemporaryFile("w", suffix=".Dockerfile") as dockerfile:
        dockerfile.write(file)
        dockerfile.flush()
        output = _buildah(
            *("build", "--quiet", "--layers", "--isolation=chroot", f"--build-arg=BASE={DEBIAN}"),
            *("--pull-never", f"--tag={image}", f"--file={dockerfile.name}", str(context)),
        )
    return output.split()[-1]


def _build_test_images() -> dict[str, str]:
    """Build the images of the storage suite, and return their ids by name."""
    return {
        _AGNHOST: _build(_AGNHOST, BINARIES, _AGNHOST_FILE),
        _BASH: _build(_BASH, IMAGES, _BASH_FILE),
    }


def _build_release_images() -> dict[str, str]:
    built = {}
    for commit, image in RELEASE_DRIVERS.items():
        with tempfile.TemporaryDirectory() as release:
            if extract_release(commit, Path(release)):
                built[image] = _build_release(image, Path(release))
    return built


def _build_release(image: str, source: Path) -> str:
    # The Dockerfile copies all of requirements/, so a different dev.lock would invalidate the
    # cached pip layers. The image does not use dev.lock, so replace it with the current one.
    shutil.copy(ROOT / "requirements/dev.lock", source / "requirements")
    return _build(image, source, (source / "Dockerfile").read_text(encoding="utf-8"))


def sidecar_recipe(path: str, *flags: str) -> tuple[Path, str]:
    """Return the build context and the Dockerfile text of an image that runs a program."""
    binary = Path(path)
    copy, entrypoint = json.dumps([binary.name, "/sidecar"]), json.dumps(["/sidecar", *flags])
    return (binary.parent, f"FROM {DEBIAN}\nCOPY {copy}\nENTRYPOINT {entrypoint}\n")


def _suite_image_aliases() -> dict[str, str]:
    """Map the storage suite's full image names, including their tags, to local images."""
    listed = _run(str(BINARIES / "storage.test"), "--list-images").split()
    return {
        name: _SUITE_SUBSTITUTES[short]
        for name in listed
        if (short := name.rpartition("/")[2].partition(":")[0]) in _SUITE_SUBSTITUTES
    }


def _unpack(built: dict[str, str], aliases: dict[str, str]) -> None:
    """Import new and changed images into containerd, and tag them with their aliases.

    Other images stay, so runs with and without the test images can share the directory. The stamp
    has a line with the name and the id of each image and alias.
    """
    ids = built | {name: built[image] for name, image in aliases.items()}
    previous = _unpacked_ids()
    if ids.items() <= previous.items():
        return
    print("node_images: unpacking …", flush=True)
    changed = [image for image, id in built.items() if previous.get(image) != id] or list(built)
    with tempfile.TemporaryDirectory(dir=IMAGES) as archives:
        for number, image in enumerate(changed):
            # Export as docker-archive, which unlike an OCI layout does not compress the layers.
            _buildah("push", "--quiet", image, f"docker-archive:{archives}/{number}.tar:{image}")
        _write_stamp(UNPACKED, "")
        # No completed import is recorded. Remove anything that an interrupted one left behind.
        if not previous:
            shutil.rmtree(UNPACKED, ignore_errors=True)
        unshare = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
        names = [argument for name, image in aliases.items() for argument in (image, name)]
        _run(*unshare, "sh", "-c", _UNPACK, "sh", str(UNPACKED), archives, *names)
    _write_stamp(UNPACKED, "".join(f"{name} {id}\n" for name, id in (previous | ids).items()))


def _unpacked_ids() -> dict[str, str]:
    return dict(re.findall(r"^(\S+) (\w+)$", _read_stamp(UNPACKED), re.MULTILINE))


def _read_stamp(target: Path) -> str:
    stamp = target.with_suffix(".built-from")
    return stamp.read_text(encoding="utf-8") if target.exists() and stamp.exists() else ""


def _write_stamp(target: Path, inputs: str) -> None:
    target.with_suffix(".built-from").write_text(inputs, encoding="utf-8")


def _buildah(*arguments: str) -> str:
    """Run buildah in a new mount namespace, so that it leaks no mounts if it is killed."""
    storage = (f"--root={IMAGES / 'storage'}", f"--runroot={IMAGES / 'storage-run'}")
    return _run(
        *("unshare", "--mount", "buildah", *storage, "--storage-driver=overlay", *arguments)
    )


def _run(*command: str) -> str:
    """Run a command and return its output. On failure, print the end of the output and exit."""
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        print((result.stdout + result.stderr)[-4000:], file=sys.stderr)
        raise SystemExit(f"node_images: {' '.join(command[:4])} … failed")
    return result.stdout
