"""build.py DIRECTORY builds the manual as a site.

It fails on a broken link, a page that the navigation lacks, or a file from another host.

The pages are written for a git host, and link to files all over the repository. So mkdocs gets a copy of docs, with the linked
files below "repository"."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

HERE = Path(__file__).resolve().parent
TOP = HERE.parent.parent
DOCS = TOP / "docs"
# Other files become pages, because a browser would offer them as downloads.
COPIED_SUFFIXES = {".png", ".svg", ".json"}
CODE_OR_LINK = re.compile(r"^ *```.*?^ *```$|`[^`\n]+`|\]\((?P<target>[^()\s]+)\)", re.MULTILINE | re.DOTALL)


def staged_path(source: Path) -> Path:
    """Where a file or folder of the repository lies among the site's sources."""
    path = source.relative_to(DOCS) if source.is_relative_to(DOCS) else "repository" / source.relative_to(TOP)
    path = Path(*(part.lstrip(".") for part in path.parts))  # mkdocs skips hidden files
    return path if source.suffix in {".md", *COPIED_SUFFIXES} else path.with_name(path.name + ".md")


def markdown_of(source: Path) -> str:
    if source.suffix == ".md":
        return source.read_text()
    title = f"# {source.relative_to(TOP)}\n\n"
    if source.is_dir():
        return title + "".join(f"- [{entry.name}]({source.name}/{entry.name})\n" for entry in sorted(source.iterdir()))
    return f"{title}````{source.suffix[1:]}\n{source.read_text()}````\n"


def convert(source: Path, linked: list[Path]) -> str:
    """Returns a page for mkdocs, and adds the files that the page links to."""
    text = markdown_of(source)

    def replace(match: re.Match[str]) -> str:
        if match["target"] is None:
            # A git host needs the backslash before a bar in a table's code, and mkdocs would show it.
            in_table = text.startswith("|", text.rfind("\n", 0, match.start()) + 1)
            return match[0].replace("\\|", "|") if in_table else match[0]
        url = urlsplit(match["target"])
        if url.scheme or not url.path:
            return match[0]
        target = (source.parent / url.path).resolve()
        if not target.exists() or not target.is_relative_to(TOP):
            sys.exit(f"{source.relative_to(TOP)} links to {url.path}, which the repository lacks")
        linked.append(target)
        return f"]({url._replace(path=os.path.relpath(staged_path(target), staged_path(source).parent)).geturl()})"

    return CODE_OR_LINK.sub(replace, text) if source.suffix == ".md" or source.is_dir() else text


def stage(folder: Path) -> None:
    waiting, done = list(DOCS.rglob("*.md")), set()
    while waiting:
        source = waiting.pop()
        if source in done:
            continue
        done.add(source)
        copy = folder / staged_path(source)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix in COPIED_SUFFIXES:
            shutil.copyfile(source, copy)
        else:
            copy.write_text(convert(source, waiting))


class Page(HTMLParser):
    """The anchors of a built page, its links, and the files that a browser loads for it."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.loads: set[str] = set()
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if name == "id" and value:
                self.anchors.add(value)
            elif name in {"href", "src"} and value:
                (self.links if tag == "a" else self.loads).add(value)


def faults_of(site: Path) -> list[str]:
    """Finds what the strict mode of mkdocs does not."""
    navigation = (HERE / "mkdocs.yml").read_text().split()
    names = [str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md")]
    faults = [f"{name} is not in mkdocs.yml" for name in names if name not in navigation]
    pages = {file: Page(file) for file in site.rglob("*.html") if file.name != "404.html"}
    for file, page in pages.items():
        for address in page.links | page.loads:
            url = urlsplit(address)
            anchor = unquote(url.fragment)
            target = Path(os.path.normpath(file.parent / unquote(url.path))) if url.path else file
            if url.netloc:
                if address in page.loads:
                    faults.append(f"{file.relative_to(site)} loads {address} from another host")
            elif not url.scheme and (not target.exists() or (anchor and anchor not in pages[target].anchors)):
                faults.append(f"{file.relative_to(site)} has the broken link {address}")
    return faults


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    site = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as scratch:
        shutil.copytree(HERE, scratch, dirs_exist_ok=True)
        stage(Path(scratch, "docs"))
        command = [sys.executable, "-m", "mkdocs", "build", "--site-dir", str(site)]
        done = subprocess.run(command, cwd=scratch, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}On Debian, the site needs mkdocs, mkdocs-material and python3-pymdownx.")
    if faults := faults_of(site):
        sys.exit("\n".join(sorted(faults)))
    print(f"Read it at http://127.0.0.1:8000, after: python3 -m http.server --bind 127.0.0.1 --directory {sys.argv[1]}")


if __name__ == "__main__":
    main()
