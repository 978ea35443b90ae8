"""The "say that loquet.conf is ignored" rule. The clients make no call, so they never dial the default endpoint."""

import os
from pathlib import Path

from tests.clients.conformance.case_fixture import Skipped, case
from tests.clients.conformance.driver_process import need

USER, TEAM = ".config/loquet/loquet.conf", 'endpoints = "team.invalid";'
NAMED = {"LOQUET_CONFIG": "{home}/named.conf"}
COMMENTS = f'# {TEAM}\n// {TEAM}\n/* a\n{TEAM} */ name = "\\" endpoints = \\"a"; admin = "a"; # @include "team.conf"\n'

# The files under HOME, the variables, and the file that the warning must name. No setup gets as far as the file in /etc.
SETUPS = {
    "user": ({USER: '\ufeffname = "a # b"; endpoints /* all */ :\r\n"127.0.0.1" ",team.invalid"'}, {"XDG_CONFIG_HOME": "relative"}, USER),
    "xdg": ({"xdg/loquet/loquet.conf": TEAM, USER: TEAM}, {"XDG_CONFIG_HOME": "{home}/xdg"}, "xdg/loquet/loquet.conf"),
    "included": ({"named.conf": '@include "/dev/zero"\n@include "fifo"\n@include "a"\n@include "{home}/a/first.conf"\n',
                  "a/first.conf": f'name = "{"long" * 15000}";\n@include "team.conf"', "a/team.conf": TEAM}, NAMED, "a/team.conf"),
    "commented": ({"named.conf": COMMENTS + '@include "named.conf"\n' * 2, "team.conf": TEAM, USER: TEAM}, NAMED, None),
    "default": ({USER: 'endpoints = "localhost:7311";'}, {}, None),
    "variable": ({USER: TEAM}, {"LOQUET_ENDPOINTS": "127.0.0.1"}, None),
}


@case("A client that falls back to the default endpoint warns once if loquet.conf gives the command another", setup=tuple(SETUPS))
async def warns(s, setup):
    if not s.program.driver.entry.get("default_endpoint"):
        raise Skipped("the client has no default endpoint")
    files, variables, expected = SETUPS[setup]
    home = Path(s.folder())
    os.mkfifo(home / "fifo")
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text.format(home=home), encoding="utf-8")
    environment = {"HOME": str(home), "XDG_CONFIG_HOME": "", **{name: text.format(home=home) for name, text in variables.items()}}
    client = await s.isolated_client(environment, [s.dead_server().address], log=1)
    need(not client.warnings(), "a client with endpoints of its own warned")
    for name, count in ("first", 1 if expected else 0), ("second", 0):
        await client.call("open", client=name, log=1).gives("ok")
        texts = [each.fields["text"] for each in client.program.warnings[name]]
        need(len(texts) == count, f"the {name} client's warnings are {texts}")
        need(all(str(home / expected) in text and "LOQUET_ENDPOINTS" in text for text in texts), f"the warning is {texts}")
