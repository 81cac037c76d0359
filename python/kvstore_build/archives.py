"""Writes wheels and sdists. The same files give the same bytes: no time, owner, mode or order comes from the machine."""

import base64
import csv
import gzip
import hashlib
import io
import os
import stat
import tarfile
import time
import zipfile
from dataclasses import dataclass
from pathlib import Path

from . import project

_ZIP_TIME_MIN = 315532800  # a zip file has no time before 1980


@dataclass(frozen=True)
class Server:
    """A compiled hyperkv."""

    binary: Path
    platforms: list[str]
    """The platform tags of the systems on which the binary runs."""
    licences: bytes
    """The licences of the third-party code in the binary."""


def dist_info(version: str) -> str:
    return f"{project.FILE_NAME}-{version}.dist-info"


def package_files() -> dict[str, bytes]:
    """All files below kvstore by their names in a wheel, but for hidden files and bytecode."""
    files = {}
    for path in (project.PYTHON / "kvstore").rglob("*"):
        name = path.relative_to(project.PYTHON)
        if path.is_file() and not any(part.startswith(".") or part == "__pycache__" for part in name.parts):
            files[name.as_posix()] = path.read_bytes()
    return files


def write_wheel(folder: Path, version: str, files: dict[str, bytes], server: Server | None) -> str:
    """Returns the name of the wheel. Installers put the server among the environment's scripts, which are on its PATH."""
    stem, info = f"{project.FILE_NAME}-{version}", dist_info(version)
    script = f"{stem}.data/scripts/hyperkv"
    platforms = server.platforms if server else ["any"]

    entries = dict(sorted(files.items()))
    if server:
        entries[script] = server.binary.read_bytes()
        entries[f"{info}/licenses/THIRD-PARTY"] = server.licences
    if (licence := project.TOP / "LICENSE").exists():  # a copy of python/ alone has none
        entries[f"{info}/licenses/LICENSE"] = licence.read_bytes()
    entries[f"{info}/METADATA"] = project.metadata(version)
    wheel = f"Wheel-Version: 1.0\nGenerator: kvstore_build\nRoot-Is-Purelib: {'false' if server else 'true'}\n"
    entries[f"{info}/WHEEL"] = (wheel + "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)).encode()
    entries[f"{info}/RECORD"] = _record(entries, f"{info}/RECORD")

    name = f"{stem}-py3-none-{'.'.join(platforms)}.whl"
    modified = time.gmtime(_modified())[:6]
    folder.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(folder / name, "w") as archive:
        for path, content in entries.items():
            entry = zipfile.ZipInfo(path, modified)
            entry.external_attr = (stat.S_IFREG | (0o755 if path == script else 0o644)) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return name


def write_sdist(folder: Path, version: str) -> str:
    """Returns the name of the sdist. It has the files that git tracks, so no data or keys that lie in the checkout."""
    tracked = project.git("ls-files", "-z")
    if tracked is None:
        project.fail(f"an sdist is made with git from a checkout, and git cannot read one in {project.TOP}")
    stem, modified = f"{project.FILE_NAME}-{version}", _modified()
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w", format=tarfile.PAX_FORMAT) as archive:

        def add(name: str, content: bytes, mode: int) -> None:
            entry = tarfile.TarInfo(f"{stem}/{name}")
            entry.size, entry.mode, entry.mtime = len(content), mode, modified
            archive.addfile(entry, io.BytesIO(content))

        add("PKG-INFO", project.metadata(version), 0o644)
        for name in sorted(os.fsdecode(tracked).split("\0")):
            if (path := project.TOP / name).is_file():
                add(name, path.read_bytes(), 0o755 if path.stat().st_mode & stat.S_IXUSR else 0o644)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{stem}.tar.gz").write_bytes(gzip.compress(tar.getvalue(), compresslevel=6, mtime=0))
    return f"{stem}.tar.gz"


def _modified() -> int:
    return max(project.source_time() or 0, _ZIP_TIME_MIN)


def _record(entries: dict[str, bytes], own_name: str) -> bytes:
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for name, content in entries.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        rows.writerow([name, f"sha256={digest}", len(content)])
    rows.writerow([own_name, "", ""])
    return text.getvalue().encode()
