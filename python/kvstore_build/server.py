"""Compiles the server for this machine, with every storage backend that the machine has the tools for.

pip shows the output of a build only if the build fails. So whatever leaves the user without a server is an error, and
KVSTORE_BACKENDS makes a missing backend one too.
"""

import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
from dataclasses import dataclass, field
from pathlib import Path

from .archives import Server
from .project import TOP, fail

_BACKENDS = ("memory", "lmdb", "rocksdb")
_OTHER_WAYS = (
    "A wheel from 'make package' needs no compiler. "
    "To install the Python package without a server, set KVSTORE_BUILD_SERVER=no."
)

_C_PROBE = "#include <stdlib.h>\nint main(void) { return 0; }"
_STATIC = "-linkmode external -extldflags '-static -lbz2'"  # librocksdb.a needs bzip2 too


@dataclass
class _Plan:
    """How the server is compiled on this machine."""

    cgo: bool = False
    static: bool = False
    tags: list[str] = field(default_factory=list)
    missing: dict[str, str] = field(default_factory=dict)
    """What each backend that is left out needs."""


def build(work: Path) -> Server | None:
    """Compiles the server into the folder work. None means that the wheel is to have no server."""
    if os.name != "posix":
        fail("HyperKV needs a POSIX system. On Windows, install it inside WSL 2.")
    wanted = os.environ.get("KVSTORE_BUILD_SERVER") or None
    if wanted not in (None, "yes", "no"):
        fail(f"KVSTORE_BUILD_SERVER must be yes or no, not {wanted!r}")
    if wanted == "no":
        return None
    required = os.environ.get("KVSTORE_BACKENDS", "").replace(",", " ").split()
    if unknown := [name for name in required if name not in _BACKENDS]:
        fail(f"KVSTORE_BACKENDS can have {', '.join(_BACKENDS)}, not {unknown[0]!r}")

    if obstacle := _obstacle():
        if not wanted and not required and (installed := _installed_server()):
            _say(f"no server is compiled, and the package will run {installed}: {obstacle}")
            return None
        fail(f"cannot compile the server: {obstacle}\n{_OTHER_WAYS}")
    plan = _plan(work)
    for backend, need in plan.missing.items():
        if backend in required:
            fail(f"cannot compile the storage backend {backend}, which needs {need}")
        _say(f"the server will lack the storage backend {backend}, which needs {need}")
    return _compile(plan, work / "hyperkv")


def _say(message: str) -> None:
    print(message, file=sys.stderr, flush=True)


def _run(*words: str, stdin: str = "", variables: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    # The server is for this machine and this module, whatever the user's Go is set up for.
    environment = os.environ | {"GOOS": "", "GOARCH": "", "GOWORK": "off"} | (variables or {})
    try:
        return subprocess.run(words, cwd=TOP, env=environment, input=stdin, capture_output=True, text=True, errors="replace")
    except OSError as error:
        return subprocess.CompletedProcess(words, 127, "", f"{words[0]}: {error.strerror}")


def _go_env(name: str) -> str:
    return _run("go", "env", name).stdout.strip()


def _obstacle() -> str | None:
    """Why no server can be compiled here, if none can."""
    if not (TOP / "cmd/hyperkv").is_dir():
        return f"its sources are missing: {TOP} has no cmd/hyperkv. Install from the whole repository."
    oldest = re.findall(r"^go (\S+)", (TOP / "go.mod").read_text(encoding="utf-8"), re.MULTILINE)[0]
    advice = f"Install Go {oldest} or later: https://go.dev/doc/install"
    if not shutil.which("go"):
        return f"there is no go on PATH. {advice}"
    asked = _run("go", "env", "GOVERSION")  # which fetches the toolchain of go.mod, where Go is set up to do so
    if asked.returncode:
        return f"go fails: {asked.stderr.strip()}\n{advice}"
    if _release(asked.stdout) < _release(oldest):
        return f"the go on PATH is {asked.stdout.strip() or 'too old'}. {advice}"
    return None


def _release(version: str) -> list[int]:
    """The major and minor number in a version of Go."""
    return [int(number) for number in re.findall(r"[0-9]+", version)[:2]]


def _installed_server() -> str | None:
    """The hyperkv that the package would find. One that pip has installed does not count: an upgrade removes it."""
    found = shutil.which(os.environ.get("KVSTORE_BINARY") or "hyperkv")
    if not found:
        return None
    folder = Path(found).parent
    scripts = [sysconfig.get_path("scripts"), sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user"))]
    return None if str(folder) in scripts or (folder.parent / "pyvenv.cfg").exists() else found


def _link_error(work: Path, program: str) -> str | None:
    """What the C compiler of cgo says if it cannot link the program."""
    compiler, compile_flags, link_flags = (shlex.split(_go_env(name)) for name in ("CC", "CGO_CFLAGS", "CGO_LDFLAGS"))
    linked = _run(*compiler, *compile_flags, "-x", "c", "-", "-o", str(work / "probe"), *link_flags, stdin=program)
    if linked.returncode == 0:
        return None
    return "\n".join("    " + line for line in linked.stderr.splitlines()[:5] or ["the compiler has failed"])


def _find(backend: str, *flags: str) -> tuple[str, str]:
    """The build tag with which a backend works here. If it is empty, the second text says why."""
    found = _run("sh", "deploy/find-backend", backend, "-trimpath", *flags, variables={"GO": "go"})
    return found.stdout.strip(), found.stderr.strip()


def _plan(work: Path) -> _Plan:
    if error := _link_error(work, _C_PROBE):
        need = f"a C compiler (on Debian: gcc and libc6-dev):\n{error}"
        return _Plan(missing={"lmdb": need, "rocksdb": need})
    if _go_env("CGO_ENABLED") != "1":
        need = "cgo, which CGO_ENABLED turns off"
        return _Plan(missing={"lmdb": need, "rocksdb": need})

    plan = _Plan(cgo=True)
    lmdb, why = _find("lmdb")
    plan.tags.append(lmdb or "lmdb_system")  # which compiles without a module and without a library
    if not lmdb:
        plan.missing["lmdb"] = f"the module PowerDNS/lmdb-go or the system's library:\n    {why}"
    compiler = shlex.split(_go_env("CXX"))[0]
    if not shutil.which(compiler):
        plan.missing["rocksdb"] = f"a C++ compiler (on Debian: g++): there is no {compiler}"
        return plan
    # A static server could not load the shared library of LMDB.
    plan.static = "lmdb_system" not in plan.tags and bool(_find("rocksdb", "-ldflags", _STATIC)[0])
    rocksdb, why = ("rocksdb", "") if plan.static else _find("rocksdb")
    if rocksdb:
        plan.tags.append(rocksdb)
    else:
        plan.missing["rocksdb"] = f"the headers and libraries of a recent RocksDB:\n    {why}"
    return plan


def _compile(plan: _Plan, binary: Path) -> Server:
    # As in the packages, the server resolves the names of hosts and users without the C library.
    tags = " ".join(["poll_opt", *(["netgo", "osusergo"] if sys.platform == "linux" else []), *plan.tags])
    linking = f"-s -w {_STATIC}" if plan.static else "-s -w"
    profile = [] if "-pgo=" in _go_env("GOFLAGS") else ["-pgo=cmd/hyperkv/workloads.pgo"]
    variables = {"CGO_ENABLED": str(int(plan.cgo)), "GO": "go"}
    _say(f"compiling the server with the storage backends {', '.join(name for name in _BACKENDS if name not in plan.missing)}")
    compiled = _run(
        "go", "build", "-trimpath", "-buildvcs=false", "-tags", tags, *profile, "-ldflags", linking, "-o", str(binary),
        "./cmd/hyperkv", variables=variables,
    )
    if compiled.returncode:
        fail(f"go build has failed:\n{compiled.stderr}\n{_OTHER_WAYS}")
    # The wheel is for this machine, which has the licences of its own C libraries.
    licences = _run("sh", "deploy/package/licences", "go", tags, variables=variables)
    if licences.returncode:
        fail(f"cannot collect the licences of the server:\n{licences.stderr}")
    return Server(binary, [_platform()], licences.stdout.encode())


def _platform() -> str:
    """The platform tag of this machine."""
    if sys.platform == "darwin":  # sysconfig describes the build of Python, which may be for two architectures
        return f"macosx_{platform.mac_ver()[0].partition('.')[0]}_0_{platform.machine()}"
    return re.sub(r"[-. ]", "_", sysconfig.get_platform()).lower()
