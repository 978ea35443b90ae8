"""Importing this module gives a script the import path that pytest.ini gives the tests. Each folder with scripts links to it."""

import configparser
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]

_settings = configparser.ConfigParser()
_settings.read(ROOT / "pytest.ini")
sys.path += [str(ROOT / folder) for folder in _settings["pytest"]["pythonpath"].split()]
sys.dont_write_bytecode = True
