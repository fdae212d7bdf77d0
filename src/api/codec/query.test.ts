import { expect, test } from "bun:test";
import { decodeParameters, type QueryParameters } from "./query.ts";

function decode(text: string): QueryParameters {
  const query = new URLSearchParams(text);
  return decodeParameters(query, [...query.keys()] as (keyof QueryParameters)[]);
}

test.each<[string, QueryParameters]>([
  [
    "stdin=False&stdout=True&tty=0&stderr=FALSE",
    { stdin: false, stdout: true, tty: false, stderr: false },
  ],
  ["follow&previous=no&watch=f", { follow: true, previous: true, watch: true }],
  ["pretty=yes", { pretty: false }],
  ["pretty=&sinceTime=", {}],
  [
    "limit=%2B05&limit=x&tailLines=9223372036854775807",
    { limit: 5, tailLines: Number.MAX_SAFE_INTEGER },
  ],
  ["ports=80,81&ports=82", { ports: [80, 81, 82] }],
  ["sinceTime=2026-01-01T02:00:00.5%2B02:00", { sinceTime: "2026-01-01T00:00:00Z" }],
])("%s is converted as upstream converts it", (query, expected) =>
  expect(decode(query)).toStrictEqual(expected),
);

test.each([
  ["limit=", 'strconv.ParseInt: parsing "": invalid syntax'],
  ["tailLines=1e3", "invalid syntax"],
  ["timeoutSeconds=9223372036854775808", "value out of range"],
  [
    "ports=65536",
    'cannot convert to []int32: strconv.ParseUint: parsing "65536": value out of range',
  ],
  ["sinceTime=yesterday", 'parsing time "yesterday"'],
])("%s is rejected", (query, message) => expect(() => decode(query)).toThrow(message));
