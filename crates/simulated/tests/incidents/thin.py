#!/usr/bin/env python3
"""Writes a thinned, compressed copy of each recording to data/, with only what the detectors read.

    thin.py leader-disk-hangs.jsonl.xz ...
"""
import gzip
import json
import lzma
import re
import sys
from pathlib import Path
from typing import Any

Line = dict[str, Any]

FAMILIES = re.compile(
    r"(# TYPE )?(eventstore|kurrentdb)_(statuses|checkpoints|queue_queueing_duration_max_seconds|queue_busy_seconds"
    r"|projection_|persistent_sub_|gc_pause_duration_max_seconds|proc_up_time|sys_disk_bytes|sys_mem_bytes"
    r"|proc_mem_bytes|current_incoming_grpc_calls|incoming_grpc_calls|kestrel_connections|io_events|io_records"
    r"|elections_count|gc_heap_size_bytes|gc_collection_count|grpc_method_duration_seconds(_count| ))"
)
SCOPE = re.compile(r'otel_scope_\w+="[^"]*",?')
LISTS = re.compile(r"/projections/any|/subscriptions|(/subscriptions/.+)?/info")
URL_FIELD = re.compile(r"links|.*Ur[il]")
MEMBER_FIELDS = {
    "instanceId", "state", "isAlive", "isReadOnlyReplica", "internalHttpEndPointIp", "internalHttpEndPointPort",
    "httpEndPointIp", "httpEndPointPort", "epochNumber", "epochId", "epochPosition", "nodePriority", "esVersion",
    "writerCheckpoint", "chaserCheckpoint", "lastCommitPosition",
}
LEVELS = {"Warning", "Error", "Fatal"}
WORDS = re.compile("scaveng|truncat|readindex|exiting with|shut(ting)? ?down", re.IGNORECASE)
MEMORY_STEP = 4 << 20


def sample(text: str) -> str:
    """Removes the scope and the timestamp. Rounds seconds and memory, whose last digits do not compress."""
    series, value, _ = text.rsplit(" ", 2)
    if "_mem_bytes" in series or "_heap_size" in series:
        value = str(round(float(value) / MEMORY_STEP) * MEMORY_STEP)
    elif "_seconds" in series or "_up_time" in series:
        value = f"{float(value):.1f}"
    return f"{SCOPE.sub('', series).removesuffix('{}')} {value}"


def metrics(body: str) -> str:
    kept = [text if text.startswith("#") else sample(text) for text in body.splitlines() if FAMILIES.match(text)]
    return "\n".join([*kept, "# EOF\n"])


def without_urls(fields: Line) -> Line:
    return {name: value for name, value in fields.items() if not URL_FIELD.fullmatch(name)}


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def thin(line: Line) -> Line | None:
    """Returns the part of a line that is kept."""
    path = line.get("path")
    if "log" in line:
        return line if line["log"].get("@l") in LEVELS or WORDS.search(compact(line["log"])) else None
    if "gossip" in line:
        members = line["gossip"]["members"]
        # The times compress badly. They are needed only to recognise a replaced member.
        is_replaced = sum(member["state"] != "Manager" for member in members) > 3
        kept = MEMBER_FIELDS | {"timeStamp"} if is_replaced else MEMBER_FIELDS
        members[:] = [{name: value for name, value in member.items() if name in kept} for member in members]
        members.sort(key=lambda member: (member["httpEndPointIp"], member["httpEndPointPort"]))
    elif path == "/info/options":
        if line.get("status") == 200:
            options = json.loads(line["body"])
            sizes = [{"name": one["name"], "value": one["value"]} for one in options if one["name"] == "ClusterSize"]
            line["body"] = compact(sizes)
    elif path not in {None, "/metrics"} and not LISTS.fullmatch(path):
        return None
    elif path == "/metrics" and line.get("status") == 200:
        line["body"] = metrics(line["body"])
    elif path and line.get("status") == 200:
        line["body"] = compact(json.loads(line["body"], object_hook=without_urls))
    return line


def main() -> None:
    for file in map(Path, sys.argv[1:]):
        with (lzma.open if file.suffix == ".xz" else open)(file, "rt") as text:
            lines = [line for line in map(thin, map(json.loads, text)) if line]
        # Similar lines compress best next to each other. A replay sorts them by time.
        lines.sort(key=lambda line: (line.get("node", ""), line.get("path", ""), "log" in line))
        data = "".join(compact(line) + "\n" for line in lines).encode()
        name = file.name.partition(".")[0]
        (Path(__file__).parent / "data" / f"{name}.jsonl.gz").write_bytes(gzip.compress(data, mtime=0))


if __name__ == "__main__":
    main()
