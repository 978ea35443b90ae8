"""The examples of docs/programs/python.md. When run as a program, writes them to the given directory."""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT))
from tests.support import lqmanual  # noqa: E402

PAGE = "docs/programs/python.md"
DOCUMENTED = {"take_a_lock": lqmanual.block(PAGE, "Take a lock").text, "errors": lqmanual.block(PAGE, "Errors").text,
              "asyncio": lqmanual.block(PAGE, "asyncio").text,
              "try_lock": lqmanual.block(PAGE, "Try without waiting").text, "loss": lqmanual.block(PAGE, "Lock loss").text,
              "unit_test": lqmanual.block(PAGE, "Test your code").text}

if __name__ == "__main__":
    for title, code in DOCUMENTED.items():
        Path(sys.argv[1], f"example_{title}.py").write_text(code, encoding="utf-8")
