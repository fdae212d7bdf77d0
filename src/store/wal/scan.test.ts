import { expect, test } from "bun:test";
import { copyBytes } from "../../platform/bytes.ts";
import { runSync } from "../../platform/time/steps.ts";
import { encodeFrame } from "./format.ts";
import { findFrame, type ScanResult, scanSegment } from "./scan.ts";
import { entry, filled } from "./testing.ts";

/** The headers of a frame and its entry take 53 bytes, and this leaves 3 of padding. */
const frame = (sequence: number, size: number): Uint8Array =>
  copyBytes(encodeFrame(sequence, [entry(sequence, filled(size - 56))]));

const zeros = (length: number) => new Uint8Array(length);

/** The parts start at offset 64. */
const segment = (...parts: Uint8Array[]) => new Uint8Array(Buffer.concat([filled(64), ...parts]));

const flipped = (bytes: Uint8Array, at: number) => bytes.with(at, bytes[at]! ^ 1);

/** Scans a segment whose first frame is 5. */
function scan(bytes: Uint8Array, isLast = true, from?: number): ScanResult & { visited: number[] } {
  const visited: number[] = [];
  const result = runSync(
    scanSegment(
      "log",
      bytes,
      5,
      isLast,
      { entry: ({ index }) => visited.push(index), hardState() {} },
      from,
    ),
  );
  return { ...result, visited };
}

const corrupt = (offset: number, part: string) =>
  new Error(`log: corrupt at offset ${offset}: checksum of the ${part}`);

const tornAt = (end: number) => ({ visited: [5], end, nextFrame: 6, torn: true });

test.each([0, 3, 8, 45, 1024])("frames that are followed by %d zeros are whole", (length) => {
  const bytes = segment(frame(5, 64), frame(6, 128), zeros(length));
  for (const isLast of [true, false])
    expect(scan(bytes, isLast)).toEqual({ visited: [5, 6], end: 256, nextFrame: 7, torn: false });
});

test("a scan starts at the given offset, and never ends past the file", () => {
  const bytes = segment(filled(64), frame(5, 64));
  expect(scan(bytes, true, 128)).toEqual({ visited: [5], end: 192, nextFrame: 6, torn: false });
  expect(scan(bytes, true, 200)).toEqual({ visited: [], end: 192, nextFrame: 5, torn: false });
});

test("a segment can be a view at an odd offset of its buffer", () => {
  const bytes = new Uint8Array([0xff, ...segment(frame(5, 64), zeros(45))]).subarray(1);
  expect(scan(bytes)).toEqual({ visited: [5], end: 128, nextFrame: 6, torn: false });
});

test("a single byte anywhere in the zeros after an earlier segment is damage", () => {
  const bytes = segment(frame(5, 64), zeros(45));
  for (let at = 128; at < bytes.length; at++)
    expect(() => scan(flipped(bytes, at), false)).toThrow(corrupt(128, "frame header"));
});

test("a frame that is cut short is torn in the last segment, and damage in an earlier one", () => {
  const bytes = segment(frame(5, 64), frame(6, 64));
  for (let length = 129; length < bytes.length; length++) {
    const cut = copyBytes(bytes, 0, length);
    expect(scan(cut)).toEqual(tornAt(128));
    expect(() => scan(cut, false)).toThrow(
      corrupt(128, length < 160 ? "frame header" : "frame, which is cut short"),
    );
  }
});

test.each([
  ["frame header", 128],
  ["frame header", 159],
  ["frame body", 160],
  ["frame body", 508],
  ["frame padding", 509],
  ["frame padding", 511],
])("a flipped bit in the %s, at offset %d, is damage wherever the frame is", (part, at) => {
  const damaged = (...rest: Uint8Array[]) =>
    flipped(segment(frame(5, 64), frame(6, 384), ...rest), at);
  expect(() => scan(damaged())).toThrow(corrupt(128, part));
  expect(() => scan(damaged(zeros(1024)))).toThrow(corrupt(128, part));
  expect(() => scan(damaged(frame(7, 64)), false)).toThrow(corrupt(128, part));
  expect(() => scan(damaged(frame(7, 64)))).toThrow(
    corrupt(128, `${part}, with a valid frame after it at 512`),
  );
});

test.each([5, 7])("an intact frame %d in the place of frame 6 is damage", (sequence) => {
  expect(() => scan(segment(frame(5, 64), frame(sequence, 64)))).toThrow(
    corrupt(128, `frame header (sequence ${sequence}, expected 6)`),
  );
});

/** Frame 6 has 8 bytes of one sector, two whole sectors, and 8 bytes of a fourth. */
const acrossSectors = (...rest: Uint8Array[]) => segment(frame(5, 440), frame(6, 1040), ...rest);

test.each([
  [504, 512],
  [512, 1024],
  [1024, 1536],
  [1536, 1544],
])("a frame whose sector from %d to %d is unwritten is torn, if it is the last", (from, to) => {
  expect(scan(acrossSectors().fill(0, from, to))).toEqual(tornAt(504));
  expect(scan(acrossSectors(zeros(1024)).fill(0, from, to))).toEqual(tornAt(504));
  expect(() => scan(acrossSectors().fill(0, from, to), false)).toThrow("corrupt at offset 504");
  expect(() => scan(acrossSectors(frame(7, 64)).fill(0, from, to))).toThrow(
    "with a valid frame after it at 1544",
  );
});

test.each([
  [1025, 1536],
  [1024, 1535],
  [768, 1280],
])("zeros from %d to %d fill no sector, so they are damage", (from, to) => {
  expect(() => scan(acrossSectors().fill(0, from, to))).toThrow(corrupt(504, "frame body"));
});

test("a damaged frame is not torn because the rest of its last sector is empty", () => {
  const bytes = flipped(segment(frame(5, 64), frame(6, 64), zeros(1024)), 170);
  expect(() => scan(bytes)).toThrow(corrupt(128, "frame body"));
});

test("a damaged header at the very end of the file is not torn", () => {
  expect(() => scan(segment(frame(5, 64), filled(32)))).toThrow(corrupt(128, "frame header"));
});

test.each<[string, Uint8Array[], number | undefined]>([
  ["the frame after 8 bytes of damage", [filled(8), frame(7, 64)], 72],
  ["the first of two frames", [zeros(80), frame(9, 64), frame(10, 64)], 144],
  ["a frame that is only a header", [zeros(8), copyBytes(encodeFrame(7, []))], 72],
  ["nothing at the offset itself", [frame(7, 64)], undefined],
  ["no frame that is not later", [zeros(8), frame(5, 64), frame(6, 64)], undefined],
  ["no frame with a damaged header", [zeros(8), flipped(frame(7, 64), 20)], undefined],
  ["no frame with a damaged body", [zeros(8), flipped(frame(7, 64), 40)], undefined],
])("findFrame finds %s", (_, parts, offset) => {
  expect(findFrame(segment(...parts), 64, 6)).toBe(offset);
});
