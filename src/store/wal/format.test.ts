// The expected bytes are spelled out, because logs of earlier releases must stay readable.
import { expect, test } from "bun:test";
import { EntryType } from "../raft/entry.ts";
import { crc32c } from "./crc32c.ts";
import {
  BASE_RECORD,
  CorruptFile,
  decodeBody,
  decodeFrameHeader,
  decodeSegmentHeader,
  type Entry,
  encodeFrame,
  encodeSegmentHeader,
  FRAME_HEADER_SIZE,
  frameBytes,
  type HardState,
} from "./format.ts";
import { entry, filled, KIB } from "./testing.ts";

const concat = (...parts: (Uint8Array | string)[]): Uint8Array =>
  new Uint8Array(Buffer.concat(parts.map((part) => Buffer.from(part))));
const u32 = (n: number) => new Uint8Array(Uint32Array.of(n).buffer);
const u64 = (n: number | bigint) => new Uint8Array(BigUint64Array.of(BigInt(n)).buffer);
const flipped = (bytes: Uint8Array, at: number) => bytes.with(at, bytes[at]! ^ 1);

const header = {
  segment: 2 ** 32 + 1,
  firstFrame: 2 ** 40 + 2,
  firstIndex: Number.MAX_SAFE_INTEGER,
  clusterId: 2n ** 64n - 4n,
  memberId: 2n ** 63n + 5n,
};

function headerBytes(version: number): Uint8Array {
  const { segment, firstFrame, firstIndex, clusterId, memberId } = header;
  const fields = concat(...[segment, firstFrame, firstIndex, clusterId, memberId, 0].map(u64));
  return concat("kubunwal", u32(version), u32(crc32c(concat(u32(version), fields))), fields);
}

function record(kind: number, ...parts: (Uint8Array | string)[]): Uint8Array {
  const payload = concat(...parts);
  return concat(Uint8Array.of(kind), u32(payload.length), payload);
}

function frame(sequence: number, ...records: Uint8Array[]): Uint8Array {
  const body = concat(...records);
  const fields = concat(
    u32(body.length),
    u32(crc32c(body)),
    u64(sequence),
    u32(records.length),
    u32(0),
  );
  return concat("KFrm", u32(crc32c(fields)), fields, body, new Uint8Array(-body.length & 7));
}

/** The records of a frame, which is read from the middle of a file. */
function decode(bytes: Uint8Array): (Entry | HardState)[] {
  const file = concat(filled(16), bytes, filled(16));
  const records: (Entry | HardState)[] = [];
  decodeBody("log", file, 16 + FRAME_HEADER_SIZE, decodeFrameHeader(file, 16)!, {
    entry: (found) => records.push(found),
    hardState: (found) => records.push(found),
  });
  return records;
}

test("a segment's header is written in format 2", () => {
  expect(encodeSegmentHeader(header)).toEqual(headerBytes(2));
});

test.each([1, 2])("a segment's header of format %d is read", (version) => {
  expect(decodeSegmentHeader("log", headerBytes(version))).toEqual({ ...header, version });
});

test("a segment of a newer format is refused, and is not called corrupt", () => {
  const read = () => decodeSegmentHeader("log", headerBytes(3));
  expect(read).toThrow(
    "log: written by a newer version of kubun (format 3, this one reads up to 2)",
  );
  expect(read).not.toThrow(CorruptFile);
});

test("a segment's header that is short, or damaged in any byte, is corrupt", () => {
  const bytes = headerBytes(2);
  expect(() => decodeSegmentHeader("log", bytes.subarray(0, 63))).toThrow(
    "log: corrupt at offset 0: the header has 63 of 64 bytes",
  );
  for (const at of bytes.keys())
    expect(() => decodeSegmentHeader("log", flipped(bytes, at))).toThrow(
      at < 8
        ? "log: corrupt at offset 0: not a WAL segment (wrong magic)"
        : "log: corrupt at offset 8: checksum of the header",
    );
});

test("CorruptFile has the file and the offset", () => {
  expect(new CorruptFile("log", 7, "damage")).toMatchObject({ file: "log", offset: 7 });
});

test.each([
  ["a normal entry", EntryType.normal, 1],
  ["a conf change", EntryType.confChange, 3],
  ["an empty entry", EntryType.empty, 4],
  ["a base record", BASE_RECORD, 5],
] as const)("%s is written and read as its kind of record", (_, type, kind) => {
  const written = { index: 2 ** 33 + 7, term: 2 ** 34 + 3, type, data: concat("data") };
  const bytes = frame(9, record(kind, u64(written.index), u64(written.term), "data"));
  expect(encodeFrame(9, [written])).toEqual(bytes);
  expect(decode(bytes)).toEqual([written]);
});

test("a hard state is written before a frame's entries, and read after them", () => {
  const state = { term: 2 ** 35 + 1, vote: 2n ** 64n - 2n, commit: 2 ** 36 + 3 };
  const entries = [entry(4, concat("four"), 2), entry(5, concat(""), 3)];
  const bytes = frame(
    2 ** 37,
    record(2, u64(state.term), u64(state.vote), u64(state.commit)),
    record(1, u64(4), u64(2), "four"),
    record(1, u64(5), u64(3)),
  );
  expect(encodeFrame(2 ** 37, entries, state)).toEqual(bytes);
  expect(decode(bytes)).toEqual([...entries, state]);
});

test("a frame is padded to a multiple of 8 bytes", () => {
  expect([0, 1, 8, 9].map(frameBytes)).toEqual([32, 40, 40, 48]);
});

test("a large frame is complete, and the next one keeps nothing of it", () => {
  const data = filled(200 * KIB);
  const large = encodeFrame(1, [entry(1, data)]);
  expect(large).toEqual(frame(1, record(1, u64(1), u64(1), data)));
  large.fill(0xff);
  expect(encodeFrame(2, [entry(2, concat("x"))])).toEqual(frame(2, record(1, u64(2), u64(1), "x")));
});

test("a frame's header is read only if it is whole and intact", () => {
  const body = record(1, u64(1), u64(1), "data");
  const bytes = concat(filled(8), frame(2 ** 32 + 6, body).subarray(0, FRAME_HEADER_SIZE));
  expect(decodeFrameHeader(bytes, 8)).toEqual({
    bodyBytes: 25,
    crc: crc32c(body),
    sequence: 2 ** 32 + 6,
    records: 1,
  });
  for (let at = 8; at < bytes.length; at++) {
    expect(decodeFrameHeader(flipped(bytes, at), 8)).toBeUndefined();
    expect(decodeFrameHeader(bytes.subarray(0, at), 8)).toBeUndefined();
  }
});

test("a record of an unknown kind is corrupt", () => {
  expect(() => decode(frame(1, record(6, filled(24))))).toThrow(
    "log: corrupt at offset 48: unknown kind of record 6",
  );
});

test("a record that ends after its frame is corrupt", () => {
  const cut = record(1, u64(1), u64(1), "data").subarray(0, -1);
  expect(() => decode(frame(1, cut))).toThrow(
    "log: corrupt at offset 53: a record is longer than its frame",
  );
});
