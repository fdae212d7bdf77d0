import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir, newIdentity } from "../../model/data-dir.ts";
import { prepareEncryption } from "../../spec/encryption.ts";
import { resolveSpec } from "../../spec/resolve.ts";
import { type Membership, newMembership, writeMembership } from "./membership.ts";
import { checkJoiningRecord, checkMemberSpec, outdatesTokens } from "./shared-settings.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-shared-settings-"));
afterAll(() => rmSync(root, { recursive: true }));

const context = { path: root, state: "stopped", nodeName: "one" } as const;
const stored = { ...newIdentity(), ...resolveSpec(undefined, {}, context) };
const changes = [{ secretsEncryption: true }, { port: 7443 }, { controlPlanes: 3 }];

function machineWith(membership: Partial<Membership>): DataDir {
  const dir = new DataDir(mkdtempSync(join(root, "machine-")));
  writeMembership(dir, { ...newMembership(), peers: {}, ...membership });
  return dir;
}

test.each(changes)(
  "a control plane token that no machine used does not block %j, and is outdated by it",
  (change) => {
    const dir = machineWith({});
    const spec = resolveSpec(stored, change, context);
    expect(outdatesTokens(dir, stored, stored)).toBe(false);
    checkMemberSpec(dir, stored, spec);
    prepareEncryption(spec, dir);
    expect(outdatesTokens(dir, stored, spec)).toBe(true);
  },
);

test.each(changes)("a machine that has joined, or is joining, blocks %j", (change) => {
  const spec = resolveSpec(stored, change, context);
  for (const membership of [
    { peers: { two: "https://192.0.2.2:6443" } },
    { joiningPeers: ["two"] },
  ])
    expect(() => checkMemberSpec(machineWith(membership), stored, spec)).toThrow(
      "run 'kubun leave' on two",
    );
});

test("an interrupted join does not finish with an earlier port, or without the encryption key", () => {
  const own = { server: "https://192.0.2.2:6443", endpoint: "", hasEncryptionKey: false };
  const checkBeside = (other: object) => () =>
    checkJoiningRecord(own, new Map([["one", { ...own, ...other }]]));
  expect(checkBeside({ server: "https://192.0.2.1:6443" })).not.toThrow();
  expect(checkBeside({ server: "https://192.0.2.1:7443" })).toThrow("join with a new token");
  expect(checkBeside({ hasEncryptionKey: true })).toThrow("join with a new token");
});
