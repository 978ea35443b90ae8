"""Reads the mutants, and applies them to copies of the source files. README.md describes the format.

usage: python3 -m tests.mutants.mutants apply FOLDER    writes the copies there, and prints their relative paths
       python3 -m tests.mutants.mutants list GROUP      prints the number and name of each mutant of the group
"""

import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GROUPS = ("sim", "server", "client")
HEADING = re.compile(r"(?:mutant ([1-9]\d*)|hook) (\w+): (.+)")
SWITCH = re.compile(r"\bMUTANT\b")


class MutantError(Exception):
    """A mutant is malformed, or does not apply."""


@dataclass
class Replacement:
    path: str
    old: list[str] = field(default_factory=list)
    new: list[str] = field(default_factory=list)


@dataclass
class Mutant:
    number: int  # 0 for a hook
    name: str
    description: str
    group: str
    place: str
    replacements: list[Replacement] = field(default_factory=list)

    def error(self, problem: str) -> MutantError:
        kind = f"mutant {self.number}" if self.number else "hook"
        return MutantError(f"{self.place}: {kind} {self.name}: {problem}")


def parse(file: Path) -> list[Mutant]:
    mutants: list[Mutant] = []
    replacement = None
    for index, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1):
        mark, _, text = line.partition(" ")
        if heading := HEADING.fullmatch(line):
            mutants.append(Mutant(int(heading[1] or 0), heading[2], heading[3], file.parent.name, f"{file}:{index}"))
            replacement = None
        elif mark == "in" and mutants:
            replacement = Replacement(text)
            mutants[-1].replacements.append(replacement)
        elif mark in ("-", "+", "=") and replacement:
            if mark != "+":
                replacement.old.append(text)
            if mark != "-":
                replacement.new.append(text)
        elif line and mark != "#":
            raise MutantError(f"{file}:{index}: unexpected line: {line}")
    return mutants


def load(root: Path = ROOT) -> list[Mutant]:
    """Returns all hooks and mutants, in the order in which they are applied."""
    mutants = [mutant for file in sorted(root.glob("tests/mutants/*/*.txt")) for mutant in parse(file)]
    numbered: dict[tuple[bool, int], Mutant] = {}
    for mutant in mutants:
        if mutant.group not in GROUPS:
            raise mutant.error(f"must be in one of the folders {', '.join(GROUPS)}")
        if not mutant.replacements:
            raise mutant.error("has no replacement")
        if mutant.number:
            if not any(SWITCH.search(line) for replacement in mutant.replacements for line in replacement.new):
                raise mutant.error("does not test MUTANT, so it would always be enabled")
            first = numbered.setdefault((mutant.group == "client", mutant.number), mutant)  # loquetd has both other groups
            if first is not mutant:
                raise mutant.error(f"has the same number as {first.name}")
    return sorted(mutants, key=lambda mutant: mutant.number)


def mutate(root: Path) -> dict[str, str]:
    """Returns the new text of each file that a mutant names."""
    texts: dict[str, str] = {}
    for mutant in load(root):
        for replacement in mutant.replacements:
            path, old = replacement.path, "\n".join(replacement.old)
            if path not in texts:
                if not re.fullmatch(r"(\w+/)*\w+\.c", path) or not (root / path).is_file():
                    raise mutant.error(f"{path} is not a .c file in the source tree")
                texts[path] = (root / path).read_text(encoding="utf-8")
            if (count := texts[path].count(old)) != 1:
                raise mutant.error(f"this text occurs {count} times in {path}, but must occur once:\n{old}")
            texts[path] = texts[path].replace(old, SWITCH.sub(f"LQ_PLANTED({mutant.number})", "\n".join(replacement.new)))
    return texts


def apply(root: Path, folder: Path) -> list[str]:
    """Writes only the copies that have changed, so that the others are not compiled again. Returns the paths of all."""
    texts = mutate(root)
    for path, text in texts.items():
        copy = folder / path
        if not copy.exists() or copy.read_text(encoding="utf-8") != text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(text, encoding="utf-8")
    return sorted(texts)


def main(words: list[str]) -> None:
    try:
        if len(words) == 2 and words[0] == "apply":
            print(*apply(ROOT, Path(words[1])), sep="\n")
        elif len(words) == 2 and words[0] == "list" and words[1] in GROUPS:
            print(*(f"{mutant.number} {mutant.name}" for mutant in load() if mutant.number and mutant.group == words[1]), sep="\n")
        else:
            sys.exit(__doc__)
    except MutantError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(sys.argv[1:])
