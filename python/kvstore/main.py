"""python -m kvstore.main: becomes "hyperkv serve", so signals and exit codes are the server's own."""

import argparse
import os
import sys
from typing import NoReturn

from ._process import ServerError, find_binary
from .config import variable

# These go into the environment, so that they are not in the list of processes while the server runs.
_SECRETS = [
    ("auth-password", "requirepass"), ("masterauth", "primaryauth"), ("cluster-password",), ("site-password",), ("users",),
    ("tls-key-file-pass",), ("tls-client-key-file-pass",),
]


def main() -> NoReturn:
    parser = argparse.ArgumentParser(prog="python -m kvstore.main", add_help=False, allow_abbrev=False)
    parser.add_argument("-p", "--port")
    for names in _SECRETS:
        parser.add_argument(*dict.fromkeys("--" + form for name in names for form in (name, name.replace("-", "_"))))
    known, flags = parser.parse_known_args()
    secrets = {variable(name): value for name, value in vars(known).items() if name != "port" and value is not None}
    if known.port is not None:
        flags.append("--port=" + known.port)
    environment = {name: value for name, value in os.environ.items() if name.removesuffix("_FILE") not in secrets}
    try:
        binary = find_binary()
        os.execve(binary, [binary, "serve", *flags], environment | secrets)
    except (ServerError, OSError) as error:
        sys.exit(f"kvstore: {error}")


if __name__ == "__main__":
    main()
