"""Rewrites the results in cases.txt with those of Jinja2 (`pip install jinja2`). Each line is `TEMPLATE => RESULT`."""
from pathlib import Path

import jinja2

LABELS = {"alertname": "Backup", "instance": "db1:9100", "job": "a b/c&d=é"}
ANNOTATIONS = {"bytes": "1500000", "text": "The backup of orders has failed three times", "value": "93.456"}
VARIABLES = {"labels": LABELS, "annotations": ANNOTATIONS, "alerts": [{"labels": LABELS}], "firing": 1}

file = Path(__file__).with_name("cases.txt")
templates = [line.split(" =>")[0] for line in file.read_text().splitlines()]
lines = [f"{text} => {jinja2.Template(text).render(VARIABLES)}".rstrip() + "\n" for text in templates]
file.write_text("".join(lines))
