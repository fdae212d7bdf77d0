// @integration
import { afterAll, expect, spyOn, test } from "bun:test";
import { createPublicKey } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { certificatesIn, findIssuer, publicPem } from "../../platform/crypto/certificate.ts";
import * as files from "../../platform/files.ts";
import { seed } from "../../testing/seed.ts";
import { Pki } from "../credentials/pki.ts";
import { readClusterInfo } from "../credentials/tokens/published.ts";
import { caHashesOf, caHashOf } from "../credentials/tokens/text.ts";
import { stateProblems } from "../health/data-dir.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { ENCRYPTION_FILE } from "../model/spec.ts";
import { checkEncryption, prepareEncryption } from "../spec/encryption.ts";
import { generateKeys, writeControlPlaneKeys } from "./keys.ts";
import { KeyExchange, type StageCommand, signMessage, verifyMessage } from "./messages.ts";
import { nextStep } from "./plan.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-rotation-"));
afterAll(() => rmSync(root, { recursive: true }));

const spec = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/16",
  clusterDomain: "local",
  secretsEncryption: true,
};
const caDirs = ["pki", "pki/etcd", "pki/front-proxy"];
const pkiOf = (dir: DataDir): Pki => Pki.open(dir.file("pki"));

function newMachine(peer?: DataDir): DataDir {
  const dir = new DataDir(mkdtempSync(join(root, "machine-")));
  if (peer) cpSync(peer.file("pki"), dir.file("pki"), { recursive: true });
  dir.initialize({
    ...spec,
    format: 1,
    id: "0badcafe",
    createdAt: "",
    runDir: dir.file("run"),
  } as ClusterFile);
  return dir;
}

/**
 * Checks and loads the keys as a start does. For each kind of key, returns the one that signs and
 * the text of the accepted ones.
 */
function start(dir: DataDir): { uses: string; accepts: string }[] {
  const cluster = dir.read()!;
  expect(stateProblems(dir, cluster, false, Date.now())).toEqual([]);
  checkEncryption(cluster, cluster, dir);
  const encryptionKey = prepareEncryption(cluster, dir)!;
  dir.initialize({ ...cluster, encryptionKey });
  const { privateKey, publicKey } = pkiOf(dir).serviceAccountKeys();
  return [
    { uses: encryptionKey, accepts: readFileSync(dir.file(ENCRYPTION_FILE), "utf8") },
    { uses: publicPem(createPublicKey(privateKey)), accepts: publicKey },
    ...caDirs
      .map((path) => Pki.openReplaceable(dir.file(path), "kubernetes"))
      .map(({ ca, caBundle }) => ({ uses: ca.cert, accepts: caBundle })),
  ];
}

/** Runs a rotation that is killed after this many writes of files. */
function rotate(machines: readonly DataDir[], writes: number): void {
  const keys = generateKeys(pkiOf(machines[0]!));
  const stateOf = (dir: DataDir) => {
    const { caBundle, ca } = pkiOf(dir);
    return {
      dir,
      name: dir.path,
      isControlPlane: true,
      trusted: caHashesOf(caBundle),
      issuer: caHashOf(ca.cert),
    };
  };
  while (writes >= 0) {
    const step = nextStep(machines.map(stateOf), caHashOf(keys.ca.cert));
    if (!step) return;
    {
      using _ = spyOn(files, "writeDurable").mockImplementation(
        (path, data) => void (writes-- > 0 && files.writeAtomic(path, data)),
      );
      for (const { dir } of step.machines) writeControlPlaneKeys(dir, step.stage, keys);
    }
    const loaded = machines.map(start);
    for (const signer of loaded)
      for (const peer of loaded)
        for (const [i, { uses }] of signer.entries()) expect(peer[i]!.accepts).toContain(uses);
  }
}

test("machines start and accept each other after a kill at any write, and the next rotation leaves only its keys", async () => {
  const property = fc.property(fc.array(fc.nat(36), { minLength: 1, maxLength: 3 }), (kills) => {
    const first = newMachine();
    const before = start(first);
    const machines = [first, newMachine(first)];
    for (const writes of [...kills, Number.POSITIVE_INFINITY]) rotate(machines.reverse(), writes);
    for (const loaded of machines.map(start)) {
      for (const [i, { uses }] of loaded.entries()) expect(uses).not.toBe(before[i]!.uses);
      for (const { uses, accepts } of loaded.slice(1)) expect(accepts).toBe(uses);
    }
  });
  await fc.assert(property, { seed, numRuns: Number(process.env.KUBUN_CASES ?? 8) });
}, 300_000);

test("control planes rotate one at a time, and then the workers in batches", () => {
  const machine = (name: string, issuer = "old") => ({
    name,
    isControlPlane: name.startsWith("plane"),
    trusted: ["old", "new"],
    issuer,
  });
  const workers = Array.from({ length: 12 }, (_, i) => machine(`worker${i}`));
  expect(nextStep([...workers, machine("plane1"), machine("plane2")], "new")).toEqual({
    stage: "switch",
    machines: [machine("plane1")],
  });
  expect(nextStep([...workers, machine("plane1", "new")], "new")).toEqual({
    stage: "switch",
    machines: workers.slice(0, 10),
  });
});

test("a server's chain leads to the CA from before two rotations", () => {
  const dir = newMachine();
  const { caBundle } = pkiOf(dir);
  start(dir);
  for (let i = 0; i < 2; i++) rotate([dir], Number.POSITIVE_INFINITY);
  const chain = certificatesIn(
    pkiOf(dir).leaf({ name: "server", commonName: "server", hosts: ["localhost"] }).cert,
  );
  expect(chain.map((cert, i) => findIssuer(chain[i + 1] ?? caBundle, cert) !== undefined)).toEqual([
    true,
    true,
    true,
  ]);
});

test("only the recipient reads the new keys, and only orders signed by the CA are accepted", () => {
  const pki = pkiOf(newMachine());
  const [keys, recipient] = [generateKeys(pki), new KeyExchange()];
  const sealed = new KeyExchange().seal(keys, recipient.publicKey);
  expect(recipient.unseal(sealed)).toEqual(keys);
  expect(() => new KeyExchange().unseal(sealed)).toThrow();
  const order: StageCommand = { recipient: recipient.publicKey, stage: "trust", ca: keys.ca.cert };
  const signed = signMessage(order, pki.ca.key);
  expect(verifyMessage<StageCommand>(signed, pki.caBundle)).toEqual(order);
  for (const wrong of [
    signMessage(order, keys.ca.key),
    signed.replace("trust", "retire"),
    JSON.stringify(order),
    "x {}",
    undefined,
  ])
    expect(verifyMessage(wrong, pki.caBundle)).toBeUndefined();
});

test("a joining machine trusts only the CA that it compares with its token", () => {
  const [first, second] = [pkiOf(newMachine()).caBundle, pkiOf(newMachine()).caBundle];
  const kubeconfig = JSON.stringify({
    clusters: [{ cluster: { "certificate-authority-data": btoa(first + second) } }],
  });
  expect(readClusterInfo({ data: { kubeconfig } })?.ca).toBe(first);
});
