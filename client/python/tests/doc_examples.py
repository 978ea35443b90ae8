"""Extracts the examples from docs/python.md. When run as a program, writes them to the given directory."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def blocks(language, page="docs/python.md"):
    """Returns the code blocks in `language`, keyed by the heading of their section."""
    found = {}
    for section in re.split(r"(?m)^#+ ", (ROOT / page).read_text(encoding="utf-8")):
        title = re.sub(r"\W+", "_", section.partition("\n")[0].lower())
        for code in re.findall(rf"(?s)```{language}\n(.*?)```", section):
            assert title not in found, f"two examples under {title}"
            found[title] = code
    return found


if __name__ == "__main__":
    for title, code in blocks("python").items():
        Path(sys.argv[1], f"example_{title}.py").write_text(code, encoding="utf-8")
