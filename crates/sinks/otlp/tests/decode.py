"""Decodes a compressed export request on standard input with OpenTelemetry's own classes, and prints it as JSON."""

import gzip
import sys

from google.protobuf.json_format import MessageToJson
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest

types = {"/v1/logs": ExportLogsServiceRequest, "/v1/metrics": ExportMetricsServiceRequest}
body = gzip.decompress(sys.stdin.buffer.read())
request = types[sys.argv[1]].FromString(body)
request.DiscardUnknownFields()
assert request.ByteSize() == len(body), "the request has unknown or repeated fields"
print(MessageToJson(request))
