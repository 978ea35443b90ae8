"""Runs a function under two locks, one of which is named after its argument."""

import loquet

client = loquet.Client()


@client.locked("exports", wait=60, limit=3)  # at most three at a time, across all machines
@client.locked(template="tables/{table}", wait=60)  # or key=lambda table: f"tables/{table}"
def export(table: str) -> None:
    print("exporting", table, "with token", loquet.current_lock().token)


if __name__ == "__main__":
    export("orders")
