"""The webhook receiver and health endpoint for `verify`. Prints its port."""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FOLDER = Path(sys.argv[1])


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200 if (FOLDER / "healthy").exists() else 503)
        self.end_headers()

    def do_POST(self) -> None:
        event = json.loads(self.rfile.read(int(self.headers["content-length"])))
        with (FOLDER / "alerts").open("a") as alerts:
            print(event["type"], event["data"].get("id"), event["data"].get("episode"), file=alerts)
        self.send_response_only(204)
        self.end_headers()


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
