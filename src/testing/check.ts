// Runs `check` on objects that a test writes.
import { afterAll } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileOf } from "../check/testing.ts";
import { type CheckReport, check } from "../library/mod.ts";

type Content = string | readonly object[];

interface Options {
  base?: Content;
  with?: Content;
  versions?: string[];
  strict?: boolean;
}

/** Makes a directory that is removed after the calling file's tests. */
export function useCheck() {
  const directory = mkdtempSync(join(tmpdir(), "kubun-test-"));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));
  let files = 0;
  const write = (content: Content): string => {
    const path = join(directory, `${++files}.yaml`);
    writeFileSync(path, typeof content === "string" ? content : fileOf(content));
    return path;
  };
  const checkOf = (head: Content, more: Options = {}): Promise<CheckReport> =>
    check(write(head), {
      base: more.base && write(more.base),
      with: more.with ? [write(more.with)] : [],
      kubernetesVersions: more.versions ?? ["1.34"],
      strict: more.strict,
    });
  return { directory, write, checkOf };
}

export const linesOf = ({ findings }: CheckReport): string[] =>
  findings.map(
    ({ severity, step, object: subject, message }) =>
      `${severity} ${step} ${subject?.kind} ${subject?.name}: ${message}`,
  );
