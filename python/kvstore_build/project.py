"""Where the sources are, and the name, version and metadata of what is built from them."""

import os
import re
import subprocess
import time
import tomllib
from pathlib import Path
from typing import NoReturn

PYTHON = Path(__file__).resolve().parent.parent
TOP = PYTHON.parent  # of the repository, or of an unpacked sdist

_PROJECT = tomllib.loads((PYTHON / "pyproject.toml").read_text(encoding="utf-8"))["project"]
FILE_NAME: str = _PROJECT["name"].replace("-", "_")


def fail(message: str) -> NoReturn:
    """Ends the build. pip shows the message, without a traceback."""
    raise SystemExit(f"{_PROJECT['name']}: {message}")


def git(*arguments: str) -> bytes | None:
    """The output of git, or None unless TOP is a checkout that git can read."""
    if not (TOP / ".git").exists():
        return None
    try:
        return subprocess.run(["git", *arguments], cwd=TOP, capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return None


def source_time() -> int | None:
    """The time of the sources in seconds since 1970, if it is known."""
    if given := os.environ.get("SOURCE_DATE_EPOCH"):
        if not re.fullmatch(r"[0-9]{1,10}", given):
            fail(f"SOURCE_DATE_EPOCH must be a time in seconds since 1970, not {given!r}")
        return int(given)
    committed = git("log", "-1", "--no-show-signature", "--format=%ct")
    return int(committed) if committed else None


def source_version() -> str:
    """The version in pyproject.toml, which is the server's."""
    if (sdist := TOP / "PKG-INFO").exists() and (line := re.search(rb"^Version: (\S+)", sdist.read_bytes(), re.MULTILINE)):
        return line[1].decode()
    version: str = _PROJECT["version"]
    return _dated(version) if version.endswith(".dev0") else version


def _dated(version: str) -> str:
    """Adds the time of the commit as the local part, so that a later commit is an upgrade."""
    seconds = source_time()
    return version if seconds is None else version + time.strftime("+%Y%m%d%H%M%S", time.gmtime(seconds))


def wheel_version(server_version: str) -> str:
    """A version of the server, such as 1.2.3-rc1, in the form of PEP 440."""
    release, _, suffix = server_version.lower().partition("-")
    if suffix == "dev":
        return _dated(f"{release}.dev0")
    if early := re.fullmatch(r"(alpha|a|beta|b|rc)\.?([0-9]*)", suffix):
        return release + {"alpha": "a", "beta": "b"}.get(early[1], early[1]) + str(int(early[2] or 0))
    local = ".".join(part for part in suffix.split(".") if part)
    return f"{release}+{local}" if local else release


def metadata(version: str) -> bytes:
    """The file METADATA of a wheel, which is also PKG-INFO of an sdist."""
    fields = [
        ("Metadata-Version", "2.1"),
        ("Name", _PROJECT["name"]),
        ("Version", version),
        ("Summary", _PROJECT["description"]),
        ("License", _PROJECT["license"]["text"]),
        ("Requires-Python", _PROJECT["requires-python"]),
        *(("Classifier", classifier) for classifier in _PROJECT["classifiers"]),
        *(("Requires-Dist", dependency) for dependency in _PROJECT["dependencies"]),
    ]
    # A key that this function does not write must not be dropped unnoticed.
    written = {"name", "version", "description", "license", "requires-python", "classifiers", "dependencies"}
    if others := sorted(_PROJECT.keys() - written):
        fail(f"kvstore_build/project.py does not know these keys of [project]: {', '.join(others)}")
    return "".join(f"{name}: {value}\n" for name, value in fields).encode()
