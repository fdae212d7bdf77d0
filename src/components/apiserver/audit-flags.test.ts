import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseFlags } from "../../cmd/model/flags.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { auditFlags, auditOptions } from "./audit-flags.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-audit-flags-"));
afterAll(() => rmSync(dir, { recursive: true }));

const warnings: string[] = [];
const read = (...argv: string[]) =>
  auditOptions(
    parseFlags({ name: "apiserver", flags: auditFlags }, argv).values as Parameters<
      typeof auditOptions
    >[0],
    (text) => warnings.push(text),
    defaultGates,
  );

test("the audit log takes a policy and a path, and has upstream's defaults", async () => {
  const file = join(dir, "policy.yaml");
  writeFileSync(file, "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{ level: Metadata }]");
  expect(await read(`--audit-policy-file=${file}`)).toBeUndefined();
  expect(
    await read(`--audit-policy-file=${file}`, "--audit-log-path=-", "--audit-log-maxage=2"),
  ).toMatchObject({
    path: "-",
    format: "json",
    maxSize: 100 * 1024 * 1024,
    maxAge: 2 * 86_400_000,
    maxBackups: 0,
    strict: false,
    policy: { rules: [{ level: "Metadata" }] },
  });
  expect(await read("--audit-log-path=/x")).toBeUndefined();
  expect(warnings).toEqual(["--audit-log-path has no effect without --audit-policy-file"]);
});

test("an unreadable policy fails the command with the file's name", async () => {
  await expect(read(`--audit-policy-file=${dir}/none`)).rejects.toThrow(
    `--audit-policy-file=${dir}/none: ENOENT`,
  );
  const file = join(dir, "wrong.yaml");
  writeFileSync(file, "apiVersion: v1\nkind: Policy");
  await expect(read(`--audit-policy-file=${file}`)).rejects.toThrow(
    "must be a Policy of audit.k8s.io/v1",
  );
});
