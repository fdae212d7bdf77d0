import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { appendCompressed, appendedSize, extractAppended } from "./appended-file.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-appended-"));
afterAll(() => rmSync(dir, { recursive: true }));

const PROGRAM = "the bytes of a program";
const executable = join(dir, "executable");
const target = join(dir, "target");

function append(content: Buffer, program: Buffer | string = PROGRAM): Buffer {
  writeFileSync(executable, program);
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

test("pages that the program has are not stored again, and are refused once they change", () => {
  const shared = randomBytes(100 * 4096);
  const program = Buffer.concat([randomBytes(4096), shared]);
  const content = Buffer.concat([randomBytes(2 * 4096), shared, randomBytes(100)]);
  const whole = append(content, program);
  expect(whole.length - program.length).toBeLessThan(3 * 4096);
  extractAppended(executable, target);
  expect(readFileSync(target).equals(content)).toBe(true);
  writeFileSync(executable, whole.with(5000, ~whole[5000]!));
  expect(() => extractAppended(executable, target)).toThrow("install it again");
});

test("an executable that is cut short or has a changed byte is refused", () => {
  const whole = append(Buffer.from("the appended file"));
  for (let offset = PROGRAM.length; offset < whole.length; offset++)
    for (const damaged of [whole.subarray(0, offset), whole.with(offset, ~whole[offset]!)]) {
      writeFileSync(executable, damaged);
      expect(() => extractAppended(executable, target), `${offset}`).toThrow("install it again");
    }
});
