import { afterEach, beforeEach, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { BuildContext } from "./context.ts";
import { copiedCredentials } from "./copied-credentials.ts";
import { openProject } from "./project.ts";

const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const pem = privateKey.export({ type: "pkcs8", format: "pem" }) as string;

const secrets: Record<string, string | Buffer> = {
  ".env": "",
  ".env-prod": "",
  ".env~": "",
  ".envrc": "",
  "api/.env.local": "",
  "s3.env": "",
  "account.json": JSON.stringify({ type: "service_account", private_key: pem }, undefined, 2),
  "deploy-key": `\uFEFF${pem}`,
  ".ssh/id_ed25519": "-----BEGIN OPENSSH PRIVATE KEY-----\r\n",
  "certs/both.key": `${publicKey.export({ type: "spki", format: "pem" })}${pem}`,
  "certs/both.pem": `subject=a\n${pem}`,
  "certs/client.p12": "\0",
  "certs/pkcs8.der": privateKey.export({ type: "pkcs8", format: "der" }),
  "certs/sec1.key": privateKey.export({ type: "sec1", format: "der" }),
};
const logins = { ".aws/config": "", ".ssh/config": "", "dev.kubeconfig": "" };
const ordinary: Record<string, string | Buffer> = {
  ...logins,
  "package.json": '{"scripts": {"start": "bun ."}}',
  ".env.example": "",
  ".env.schema": "",
  "example.env": "",
  "env.ts": "",
  ".env.d/lib.py": "",
  ".npmrc": "engine-strict=true",
  "index.ts": `const key = ${JSON.stringify(pem)};`,
  "keys.md": `A key:\n${pem}`,
  "migrations/001.sql": "-- psql postgres://shop:shop@db/shop",
  "deploy/db.yaml": "apiVersion: v1\nkind: Secret\nstringData: {}\n",
  "dns/root.key": ". IN DNSKEY 257 3 8 AwEAAaz/tAm8yTn4Mfeh5eyI96WSVexTBAvkMgJzkKTOiW1vkIbz",
  "jwt-public.key": publicKey.export({ type: "spki", format: "pem" }),
  "jwt-public-der.key": publicKey.export({ type: "spki", format: "der" }),
  "node_modules/a/server.key": pem,
};
const inContext = (paths: string[]): string[] => paths.map((path) => `/${path}`).sort();

let dir: string;

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), content);
}

const filesOf = (context: BuildContext): string[] =>
  [...context.files()].flatMap(([path, { type }]) => (type === "directory" ? [] : path.slice(1)));

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-credentials-"));
  for (const [path, text] of Object.entries({ ...secrets, ...ordinary })) write(path, text);
});
afterEach(() => rmSync(dir, { recursive: true }));

test("without a Dockerfile, only .env files and private keys are left out, and each is named", async () => {
  const { context, selection } = (await openProject(dir))!;
  expect(filesOf(context).sort()).toEqual(Object.keys(ordinary).sort());
  expect(selection.secrets.sort()).toEqual(inContext(Object.keys(secrets)));
  expect(selection.logins).toEqual(["/.aws", "/.ssh", "/dev.kubeconfig"]);
});

test.each([
  ["!.env", [".env"]],
  ["!**/.env.*", ["api/.env.local"]],
  ["!certs/*.key", ["certs/both.key", "certs/sec1.key"]],
  ["!.env\n.env", []],
  ["*\n!certs\n!.ssh/**\n!api/*", []],
])("the .dockerignore %j brings back %j", async (lines, expected) => {
  write(".dockerignore", lines);
  const copied = filesOf((await openProject(dir))!.context);
  expect(copied.filter((path) => path in secrets).sort()).toEqual(expected);
});

test("with a Dockerfile, the context is Docker's", () => {
  expect(filesOf(new BuildContext(dir))).toEqual(expect.arrayContaining(Object.keys(secrets)));
});

test.each([
  ["COPY api .git /d", [".git", "api/.env.local"]],
  ["COPY .ssh deploy-key /\nCOPY .ssh/id_* /", [".ssh", ".ssh/id_ed25519", "deploy-key"]],
  ["COPY --exclude=*.key --exclude=*.p12 certs /", ["certs/both.pem", "certs/pkcs8.der"]],
  ["COPY package.json node_modules migrations /", []],
])("the Dockerfile %j is reported to copy the credentials %j", (text, expected) => {
  write(".git/HEAD", "");
  expect(copiedCredentials(new BuildContext(dir), text).sort()).toEqual(inContext(expected));
});

test("an etcd snapshot is left out", () => {
  const snapshot = Buffer.alloc(4096 + 32);
  snapshot.writeUInt32LE(0xed0cdaed, 16);
  write("snapshot.db", snapshot);
  expect(new BuildContext(dir).sensitivePaths).toEqual(["snapshot.db"]);
});
