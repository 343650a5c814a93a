"""The mocks for `verify-service`: `mocks.py node|billing|services DIRECTORY`.

`node` serves node1 to node3 over TLS, and `billing` a second cluster. A node is down while DIRECTORY has a file with its name and the
ending `.down`.
`services` is Slack and PagerDuty on port 8080, and appends each request to DIRECTORY/requests.
"""

import base64
import json
import ssl
import sys
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DIRECTORY = Path(sys.argv[2])
CLUSTER = 2 if sys.argv[1] == "billing" else 1
NODES = {f"{sys.argv[1]}{number}": f"10.77.0.{CLUSTER}{number}" for number in (1, 2, 3)}
PASSWORDS = {"admin": "changeit", "ops": "changeit"}
METRICS = """# TYPE kurrentdb_sys_disk_bytes gauge
kurrentdb_sys_disk_bytes{disk="/var/lib/kurrentdb",kind="used"} 10000000000
kurrentdb_sys_disk_bytes{disk="/var/lib/kurrentdb",kind="total"} 100000000000
# EOF
"""


def is_down(name: str) -> bool:
    return (DIRECTORY / f"{name}.down").exists()


def member(name: str) -> dict[str, object]:
    positions = ["lastCommitPosition", "writerCheckpoint", "chaserCheckpoint"]
    return {
        "instanceId": f"00000000-0000-4000-8000-0000000000{CLUSTER}{name[-1]}",
        "timeStamp": datetime.now(UTC).isoformat(),
        "state": "Leader" if name.endswith("1") else "Follower",
        "isAlive": not is_down(name),
        "httpEndPointIp": name,
        "httpEndPointPort": 2113,
        "epochNumber": 1,
        "epochPosition": 0,
        "epochId": f"00000000-0000-4000-8000-0000000000e{CLUSTER}",
        "esVersion": "25.1.0",
    } | dict.fromkeys(positions, 4096)


class Handler(BaseHTTPRequestHandler):
    def send(self, status: int, body: object = None) -> None:
        content = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response_only(status)
        self.send_header("content-type", "text/plain" if isinstance(body, str) else "application/json")
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def read(self) -> str:
        return self.rfile.read(int(self.headers.get("content-length", 0))).decode()


class Node(Handler):
    def user(self) -> str | None:
        user, _, password = base64.b64decode(self.headers.get("authorization", "")[6:]).decode().partition(":")
        return user if PASSWORDS.get(user) == password else None

    def do_GET(self) -> None:
        name = next(name for name, address in NODES.items() if address == self.connection.getsockname()[0])
        if is_down(name):
            return
        responses = {
            "/gossip": {"members": [member(one) for one in NODES], "serverIp": name, "serverPort": 2113},
            "/info": {"dbVersion": "25.1.0", "features": {}},
            "/metrics": METRICS,
            "/subscriptions": [],
            "/projections/any": {"projections": []},
        }
        response = responses.get(self.path.split("?")[0])
        self.send(401 if not self.user() else 404 if response is None else 200, response)

    def do_POST(self) -> None:
        new = json.loads(self.read())
        if self.path != "/users" or self.user() != "admin":
            return self.send(401)
        PASSWORDS[new["loginName"]] = new["password"]
        self.send(201, {"success": True})


class Services(Handler):
    def do_POST(self) -> None:
        with (DIRECTORY / "requests").open("a") as requests:
            print(self.path, self.read(), file=requests)
        if self.path.endswith("/enqueue"):
            return self.send(202, {"status": "success"})
        stamp = f"{datetime.now(UTC).timestamp():.6f}"
        self.send(200, {"ok": True, "channel": "C0123456789", "ts": stamp, "messages": []})

    do_GET = do_POST


if sys.argv[1] == "services":
    ThreadingHTTPServer(("127.0.0.1", 8080), Services).serve_forever()
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(DIRECTORY / "ca.crt", DIRECTORY / "ca.key")
for ip in NODES.values():
    server = ThreadingHTTPServer((ip, 2113), Node)
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever).start()
