"""Writes records.jsonl: records from Confluent's serializers, and what fastavro and protobuf read from them.

    pip install 'confluent-kafka[avro,protobuf,json]' grpcio-tools && python generate.py

The registry is the client library's mock. This script writes its contents in the form of the topic _schemas, and replaces
its random GUIDs by those of a real registry, which stores none.
"""
import base64, datetime as dt, decimal, hashlib, importlib, json, pathlib, site, subprocess, sys, tempfile, uuid

import attrs
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format

HERE = pathlib.Path(__file__).resolve().parent
registry = SchemaRegistryClient.new_client({"url": "mock://"})
IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}
records = []


def stored_text(schema):
    if schema.schema_type != "PROTOBUF":
        return schema.schema_str
    # The client sends a descriptor, and a registry stores text.
    return (HERE / descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(schema.schema_str)).name).read_text()


def store_with_real_guid(registered, store=registry._store.set):
    content = stored_text(registered.schema).encode()
    for r in registered.schema.references or []:
        content += (r.name + r.subject).encode() + r.version.to_bytes(4, "big")
    return store(attrs.evolve(registered, guid=str(uuid.UUID(bytes=hashlib.md5(content).digest()))))


registry._store.set = store_with_real_guid


def plain(v):
    if isinstance(v, bytes):
        return base64.b64encode(v).decode()
    if isinstance(v, (dt.datetime, dt.time)):
        digits = "milliseconds" if v.microsecond and v.microsecond % 1000 == 0 else "auto"
        return v.isoformat(timespec=digits).replace("+00:00", "Z")
    return str(v)


def add(topic, serializer, value, read, tail=b""):
    context = SerializationContext(topic, MessageField.VALUE, {})
    data = serializer(value, context) + tail
    records.append({"topic": topic, "value": data, "header": context.headers.get("__value_schema_id"),
                    "want": read(data, context)})


def avro(topic, schema, values, references=(), conf=None):
    serializer = AvroSerializer(registry, Schema(json.dumps(schema), "AVRO", list(references)), conf=conf)
    for value in values:
        add(topic, serializer, value, AvroDeserializer(registry))


def record(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": k, "type": v} for k, v in fields.items()]}


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


def refer(name, schema, references=()):
    registry.register_schema(name, Schema(json.dumps(schema), "AVRO", list(references)))
    return SchemaReference(name, name, 1)


def avro_records():
    country = refer("geo.Country", {"type": "enum", "name": "Country", "namespace": "geo", "symbols": ["NO", "PT"]})
    address = refer("geo.Address", record("geo.Address", city="string", country="Country"), [country])
    avro("orders", record("shop.Order", id="long", to=["null", "geo.Address"]),
         [{"id": 1, "to": {"city": "Porto", "country": "PT"}}, {"id": 2, "to": {"city": "Tromsø", "country": "NO"}},
          {"id": 2**63 - 1, "to": None}], [address])
    avro("types", record("a.All", b="boolean", i="int", f="float", d="double", s={"type": "string"}, raw="bytes",
                         x={"type": "fixed", "name": "X", "size": 2}, y="X",
                         m={"type": "map", "values": {"type": "array", "items": ["null", "long", "string", "a.X"]}}),
         [dict(b=True, i=-2**31, f=1.5, d=-2.5e300, s='"\\\n\x1b🌊', raw=b"\0\xff", x=b"ab", y=b"cd",
               m={"": [], "k": [None, -2**63, "", b"ef"]}),
          dict(b=False, i=0, f=-0.25, d=0.1, s="", raw=b"", x=b"\0\0", y=b"\0\0", m={})])
    times = record("Times", day=logical("int", "date"), ms=logical("long", "timestamp-millis"),
                   us=logical("long", "timestamp-micros"), local=logical("long", "local-timestamp-millis"),
                   tms=logical("int", "time-millis"), tus=logical("long", "time-micros"), id=logical("string", "uuid"))
    avro("times", times, [dict(day=n, ms=n * 1001, us=n * 10**9 + 7, local=n, tms=abs(n), tus=abs(n), id=uuid.UUID(int=5))
                          for n in (0, 20001, -1)])
    avro("money", record("Money", a=logical("bytes", "decimal", precision=30, scale=2),
                         b=logical("fixed", "decimal", precision=30, size=16) | {"name": "D"}),
         [{"a": decimal.Decimal(s), "b": decimal.Decimal(int(float(s)))}
          for s in ("0.00", "-0.05", "1.28", "-1.28", "123456789012345678901234.50")])
    chain = record("Link", n="int", next=["null", "Link"])
    avro("chain", chain, [{"n": 10**9, "next": {"n": 2, "next": None}}], conf=IN_HEADER)
    avro("string", {"type": "string"}, ["text"])
    avro("bytes", {"type": "bytes"}, [b"\x02ab"])


def protobuf(topic, kind, value, conf=None, merged=None):
    message, tail = json_format.ParseDict(value, kind()), json_format.ParseDict(merged or {}, kind()).SerializeToString()
    want = json_format.MessageToDict(kind.FromString(message.SerializeToString() + tail), preserving_proto_field_name=True,
                                     always_print_fields_with_no_presence=True)
    add(topic, ProtobufSerializer(kind, registry, conf), message, lambda *_: want, tail)


def protobuf_records(scratch):
    subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "-I" + site.getsitepackages()[0],
                    "--python_out=" + scratch, "shop.proto", "old.proto"], cwd=HERE, check=True)
    sys.path.append(scratch)
    shop, old = importlib.import_module("shop_pb2"), importlib.import_module("old_pb2")
    protobuf("shop", shop.Scalars, dict(a=-1, b=-2**63, c=2**32 - 1, d=2**64 - 1, e=-2**31, f=-5, g=2**32 - 1, h=2**64 - 1,
                                        i=-7, j=-8, k=0.1, l="NaN", m=True, n="ø\t", o="AP8=", zero=0))
    protobuf("shop", shop.Scalars, {})
    protobuf("shop", shop.Cart, dict(lines=[{"item_name": "tea"}, {}], counts={"": 0, "x": 3}, by_id={"-4": {"size": "BIG"}},
                                     sizes=["BIG", 9, "SMALL"], weights=[0.5, "-Infinity"], flags={"false": ""}))
    protobuf("shop", shop.Cart, dict(card="1", old={"id": 1, "loose": [1]}), merged=dict(cash=5, old={"loose": [2]}))
    protobuf("shop", shop.Cart.Line, {"item_name": "nested"})
    protobuf("shop", shop.Cart.Line, {"item_name": "header"}, IN_HEADER)
    protobuf("shop", shop.Known, dict(at="1969-12-31T23:59:59.500Z", took="-1.000002s", count="0", day={"year": 2026},
                                      free={"a": [None, 1.5, "x", {}], "b": False},
                                      any=[{"@type": "type.googleapis.com/shop.v1.Cart.Line", "item_name": "x"},
                                           {"@type": "type.googleapis.com/google.protobuf.Duration", "value": "3s"}]))
    protobuf("shop", shop.Event, {"line": {"item_name": "A7"}, "size": "BIG"})
    protobuf("shop", shop.Event, {"at": "2026-01-02T03:04:05Z"})
    protobuf("old", old.Old, {"id": 0, "part": [{"n": 1, "inner": {"s": "x"}}, {}], "[shop.note]": "extended"})


def schema_records():
    for subject in registry.get_subjects():
        for number in registry.get_versions(subject):
            r = registry.get_version(subject, number)
            value = {"subject": subject, "version": number, "id": r.schema_id, "schema": stored_text(r.schema),
                     "deleted": False}
            if r.schema.references:
                value["references"] = [x.to_dict() for x in r.schema.references]
            if r.schema.schema_type != "AVRO":
                value["schemaType"] = r.schema.schema_type
            key = {"keytype": "SCHEMA", "subject": subject, "version": number, "magic": 1}
            yield {"topic": "_schemas", "key": json.dumps(key).encode(), "value": json.dumps(value).encode()}


avro_records()
with tempfile.TemporaryDirectory() as directory:
    protobuf_records(directory)
document = {"name": "Ø <b>", "n": [1, 2**70]}
add("json", JSONSerializer('{"title": "T", "type": "object"}', registry), document, lambda *_: document)
(HERE / "records.jsonl").write_text("".join(json.dumps(r, default=plain) + "\n" for r in [*schema_records(), *records]))
