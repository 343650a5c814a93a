"""A substitute for the AWS CLI: `aws.py SERVICE OPERATION [--name VALUE]...` calls moto with boto3, and prints JSON."""

import json
import os
import sys
from pathlib import Path

import boto3

service, operation, *words = sys.argv[1:]
options = {name.replace("-", ""): value for name, value in zip(words[::2], words[1::2], strict=True)}
client = boto3.client(
    service,
    endpoint_url=os.environ["TIDEGATE_MOTO"],
    region_name=options.pop("region", "eu-west-1"),
    aws_access_key_id="test",
    aws_secret_access_key="test",
)
method = operation.replace("-", "_")
members = client.meta.service_model.operation_model(client.meta.method_to_api_mapping[method]).input_shape.members
names = {name.lower(): name for name in members}
arguments: dict[str, object] = {}
for option, value in options.items():
    text = Path(value.removeprefix("file://")).read_text() if value.startswith("file://") else value
    arguments[names[option]] = text if members[names[option]].type_name == "string" else json.loads(text)
json.dump(getattr(client, method)(**arguments), sys.stdout, default=str)
