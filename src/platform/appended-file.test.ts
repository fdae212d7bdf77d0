import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { appendCompressed, appendedSize, extractAppended } from "./appended-file.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-appended-"));
afterAll(() => rmSync(dir, { recursive: true }));

const PROGRAM = "the bytes of a program";
const executable = join(dir, "executable");
const target = join(dir, "target");

function append(content: Buffer): Buffer {
  writeFileSync(executable, PROGRAM);
  writeFileSync(join(dir, "file"), content);
  appendCompressed(executable, join(dir, "file"));
  return readFileSync(executable);
}

test("a file of several chunks is extracted whole, and the program stays as it was", () => {
  const content = Buffer.alloc(9_000_000, "seven b");
  expect(append(content).toString()).toStartWith(PROGRAM);
  extractAppended(executable, target);
  expect(readFileSync(target).equals(content)).toBe(true);
  expect(appendedSize(executable)).toBe(content.length);
});

test("an executable that is cut short or has a changed byte is refused", () => {
  const whole = append(Buffer.from("the appended file"));
  for (let offset = PROGRAM.length; offset < whole.length; offset++)
    for (const damaged of [whole.subarray(0, offset), whole.with(offset, ~whole[offset]!)]) {
      writeFileSync(executable, damaged);
      expect(() => extractAppended(executable, target), `${offset}`).toThrow("install it again");
    }
});
