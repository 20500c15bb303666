"""Checks that pyarrow and DuckDB read from a Parquet file what "tidemark log cat --json" prints on standard input."""
import base64, json, sys

import duckdb, pyarrow.parquet

DATES = range(-62135596800000, 253402300800000)  # the years 1 to 9999


def stored(v):
    return None if v is None else v.encode() if isinstance(v, str) else base64.b64decode(v["base64"])


def expected(r):
    return {"topic": r["topic"], "partition": r["partition"], "offset": r["offset"],
            "timestamp": r["timestamp"] if r["timestamp"] != -1 and r["timestamp"] in DATES else None,
            "timestamp_ms": None if r["timestamp"] == -1 else r["timestamp"],
            "key": stored(r["key"]), "value": stored(r["value"]),
            "headers": [{"key": stored(h["key"]).decode(errors="replace"), "value": stored(h["value"])}
                        for h in r.get("headers", [])],
            "key_json": r.get("decodedKey", {}).get("json"), "value_json": r.get("decodedValue", {}).get("json")}


def compare(reader, rows, want):
    rows.sort(key=lambda r: (r["topic"], r["offset"]))
    assert len(rows) == len(want), (reader, len(rows), len(want))
    for got, record in zip(rows, want):
        got.update({name: json.loads(got.get(name) or "null") for name in ("key_json", "value_json")})
        assert got == record, f"{reader}: got {got!s:.500}, want {record!s:.500}"


def query(condition):
    result = duckdb.execute("select * replace (epoch_ms(timestamp) as timestamp) from read_parquet(?) where " + condition,
                            [files])
    return [dict(zip((column[0] for column in result.description), row)) for row in result.fetchall()]


files = sys.argv[1:]
want = sorted((expected(json.loads(line)) for line in sys.stdin.buffer), key=lambda r: (r["topic"], r["offset"]))
table = pyarrow.concat_tables(pyarrow.parquet.ParquetFile(f, page_checksum_verification=True).read() for f in files)
assert str(table["timestamp"].type) == "timestamp[ms, tz=UTC]", table.schema
table["timestamp"].cast("timestamp[ms]").to_pylist()  # fails for a value that is no date in Python
compare("pyarrow", table.set_column(3, "timestamp", table["timestamp"].cast("int64")).to_pylist(), want)
compare("DuckDB", query("true"), want)
# DuckDB skips row groups by their statistics.
compare("DuckDB with a filter", query('"offset" > 900 and key is null'),
        [r for r in want if r["offset"] > 900 and r["key"] is None])
