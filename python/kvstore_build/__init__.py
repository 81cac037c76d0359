"""The build backend (PEP 517 and 660) of hyperkv-kvstore. It needs only Python's standard library.

    pip ─► the hooks below ─► server    compiles cmd/hyperkv, or says what is missing
                           ─► project   the metadata, from python/pyproject.toml
                           ─► archives  the wheel and the sdist
    make package ─► __main__ ─► archives, with a server that is compiled already

The pyproject.toml at the top of the repository and the one in python/ both name this backend, and give the same wheel.
"""

import tempfile
from pathlib import Path

from . import archives, project, server

Settings = dict[str, object] | None


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: Settings = None) -> str:
    """Lets pip resolve the dependencies before anything is compiled."""
    version = project.source_version()
    folder = Path(metadata_directory, archives.dist_info(version))
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "METADATA").write_bytes(project.metadata(version))
    return folder.name


prepare_metadata_for_build_editable = prepare_metadata_for_build_wheel


def build_wheel(wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None) -> str:
    return _build(Path(wheel_directory), archives.package_files())


def build_editable(wheel_directory: str, config_settings: Settings = None, metadata_directory: str | None = None) -> str:
    """The Python files stay in the checkout. The server is compiled once, as for any wheel."""
    return _build(Path(wheel_directory), {f"{project.FILE_NAME}.pth": bytes(project.PYTHON) + b"\n"})


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    return archives.write_sdist(Path(sdist_directory), project.source_version())


def _build(folder: Path, files: dict[str, bytes]) -> str:
    with tempfile.TemporaryDirectory(prefix="kvstore-build-") as work:
        return archives.write_wheel(folder, project.source_version(), files, server.build(Path(work)))
