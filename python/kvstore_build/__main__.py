"""python -m kvstore_build: writes the wheel of "make package", around a static binary."""

import argparse
from pathlib import Path

from . import archives, project


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m kvstore_build", description=__doc__)
    parser.add_argument("--binary", type=Path, required=True, help="a hyperkv for Linux that loads no library")
    parser.add_argument("--machine", required=True, choices=["x86_64", "aarch64"])
    parser.add_argument("--licences", type=Path, required=True, help="the licences of all that is linked into the binary")
    parser.add_argument("--version", required=True, help="the version that the binary reports")
    parser.add_argument("--out", type=Path, required=True, help="the folder for the wheel")
    given = parser.parse_args()
    # A static binary runs with any C library. Each tag is the oldest that exists for both machines.
    platforms = [f"{system}_{given.machine}" for system in ("manylinux2014", "manylinux_2_17", "musllinux_1_1")]
    server = archives.Server(given.binary, platforms, given.licences.read_bytes())
    archives.write_wheel(given.out, project.wheel_version(given.version), archives.package_files(), server)


main()
