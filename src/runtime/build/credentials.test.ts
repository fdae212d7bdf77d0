import { afterEach, beforeEach, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { BuildContext } from "./context.ts";
import { copiedCredentials } from "./copied-credentials.ts";
import { isCredentialFile, isInDependency } from "./credentials.ts";
import { openProject } from "./project.ts";

const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const pem = privateKey.export({ type: "pkcs8", format: "pem" }) as string;
const long = "x".repeat(40);
const kubeconfig = "clusters: []\nusers:\n- user:\n    client-key-data: eA==\n";

const credentials: Record<string, string | Buffer> = {
  ".env-prod": "",
  ".env~": "",
  "env.local": "",
  "config/master.key": "0123456789abcdef",
  "certs/both.key": `${publicKey.export({ type: "spki", format: "pem" })}${pem}`,
  "certs/pkcs8.der": privateKey.export({ type: "pkcs8", format: "der" }),
  "certs/sec1": privateKey.export({ type: "sec1", format: "der" }),
  "web/bunfig.toml": '[install]\nregistry = "https://me:hunter2@npm.example.com/"',
  ".env": "",
  "api/.env.local": "",
  "s3.env": "",
  ".envrc": "",
  "dev.kubeconfig": "",
  "deploy/admin.conf": kubeconfig,
  "deploy/config.json": JSON.stringify({ clusters: [], users: [{ user: { token: "t" } }] }),
  "deploy/db.yaml": "apiVersion: v1\nkind: Secret\nstringData: {}\n",
  id_rsa: "",
  "deploy-key": pem,
  "certs/tls.key": "",
  "certs/both.pem": `subject=a\n${pem}`,
  "certs/client.p12": "\0",
  "account.json": JSON.stringify({ private_key: pem }),
  "jwk.json": JSON.stringify(privateKey.export({ format: "jwk" })),
  token: "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIn0.c2ln\n",
  ".netrc": "",
  ".npmrc": "",
  "api/.npmrc": "",
  ".git-credentials": "",
  ".docker/config.json": '{"auths": {"a": {"auth": "eDp5"}}}',
  "terraform.tfstate": "",
  "aws.ini": `[default]\naws_secret_access_key = ${long}`,
  "api/bunfig.toml": '[install.scopes]\na = { token = "abc" }',
  "ü/.env": "",
};
const directories = [".ssh", ".aws", ".kube", ".config/gcloud", ".git", "api/.git"];
const ordinary: Record<string, string | Buffer> = {
  "jwt-public.key": publicKey.export({ type: "spki", format: "pem" }),
  "jwt-public-der.key": publicKey.export({ type: "spki", format: "der" }),
  "urls.yaml": "a: postgres://me:$PASSWORD@db/\nb: redis://:dev@localhost\nc: http://a:80/@b",
  ".env.sample": "URL=postgres://user:password@db/",
  "package.json": '{"scripts": {"start": "bun ."}}',
  ".env.example": "",
  "example.env": "",
  "env.ts": "",
  "index.ts": `const key = ${JSON.stringify(pem)};`,
  "id_rsa.pub": "",
  "certs/public.pem": publicKey.export({ type: "spki", format: "pem" }) as string,
  "jwks.json": JSON.stringify(publicKey.export({ format: "jwk" })),
  "deploy/web.yaml": "kind: Deployment\nsecretKeyRef: {}\n---\nkind: ConfigMap\ndata: {}\n",
  "bunfig.toml": '[install.scopes]\na = { token = "$TOKEN" }',
  "node_modules/a/server.key": pem,
};

let dir: string;

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), content);
}

const filesOf = (context: BuildContext): string[] =>
  [...context.files()].flatMap(([path, { type }]) => (type === "directory" ? [] : path.slice(1)));

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-credentials-"));
  for (const [path, text] of Object.entries({ ...credentials, ...ordinary })) write(path, text);
  for (const path of directories) write(`${path}/config`, "");
});
afterEach(() => rmSync(dir, { recursive: true }));

test.each([
  ["a Bun project", () => openProject(dir)!.context],
  ["a root file system", () => BuildContext.withoutCredentials(dir)],
])("%s has no credentials, and each is named", (_, open) => {
  const context = open();
  expect(filesOf(context).sort()).toEqual(Object.keys(ordinary).sort());
  expect(context.credentialPaths.sort()).toEqual(
    [...Object.keys(credentials), ...directories].sort(),
  );
});

test.each([
  ["!.env", [".env"]],
  ["!**/.env.*", ["api/.env.local"]],
  ["!certs/*.key\n!/.aws/", [".aws/config", "certs/both.key", "certs/tls.key"]],
  ["!.ssh/config", [".ssh/config"]],
  ["!.env\n.env", []],
  ["*\n!certs\n!deploy/**\n!api/*", []],
])("the .dockerignore %j brings back %j", (lines, expected) => {
  write(".dockerignore", lines);
  const copied = filesOf(openProject(dir)!.context);
  expect(copied.filter((path) => !(path in ordinary) && path !== ".dockerignore").sort()).toEqual(
    expected,
  );
});

test("with a Dockerfile, the context is Docker's", () => {
  expect(filesOf(new BuildContext(dir))).toEqual(expect.arrayContaining([".env", ".ssh/config"]));
});

test.each([
  ["COPY . .", [...Object.keys(credentials), ...directories]],
  [
    "COPY deploy /d\nCOPY deploy/db.yaml /",
    ["deploy/admin.conf", "deploy/config.json", "deploy/db.yaml"],
  ],
  ["COPY .aws/config /", [".aws/config"]],
  [
    "COPY --exclude=*.key --exclude=*.p12 certs /",
    ["certs/both.pem", "certs/pkcs8.der", "certs/sec1"],
  ],
  ["COPY package.json node_modules /", []],
])("the Dockerfile %j is reported to copy the same kinds of credentials", (text, expected) => {
  expect(copiedCredentials(new BuildContext(dir), text).sort()).toEqual(expected.toSorted());
});

test("a file: dependency is searched like the project's own files, and an etcd snapshot is left out", () => {
  const dependencies = { "@own/lib": "file:../lib" };
  write("package.json", JSON.stringify({ scripts: { start: "bun ." }, dependencies }));
  for (const name of ["package.json", ".env", "local.json", "node_modules/a/.env"])
    write(`node_modules/@own/lib/${name}`, "{}");
  write("node_modules/@own/lib/.gitignore", "local.json");
  const snapshot = Buffer.alloc(4096 + 32);
  snapshot.writeUInt32LE(0xed0cdaed, 16);
  write("snapshot.db", snapshot);
  const { context } = openProject(dir)!;
  expect(context.credentialPaths.filter((path) => path.includes("node_modules"))).toEqual([
    "node_modules/@own/lib/.env",
  ]);
  expect(context.gitIgnoredPaths).toEqual(["node_modules/@own/lib/local.json"]);
  expect(context.sensitivePaths).toEqual(["snapshot.db"]);
});

test("a file is recognized by its content, unless it is a program, a template or binary", () => {
  const rsa = generateKeyPairSync("rsa", { modulusLength: 1024 });
  const url = "db: postgres://me:hunter2@db.example.com/";
  const cases: [path: string, content: string | Buffer | undefined, isCredential: boolean][] = [
    ["/pkcs1", rsa.privateKey.export({ type: "pkcs1", format: "der" }), true],
    [
      "/ed25519",
      generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "der" }),
      true,
    ],
    ["/sequence.der", Buffer.from([0x30, 3, 2, 1, 1]), false],
    ["/sequence.key", Buffer.from([0x30, 3, 2, 1, 1]), true],
    ["/ssh.key", "ssh-ed25519 AAAAC3Nza", false],
    ["/link.key", undefined, true],
    ["/link", undefined, false],
    ["/db.yaml", url, true],
    ["/db.example.yaml", url, false],
    ["/db.ts", url, false],
    ["/db.bin", `\0${url}`, false],
    ["/key.example", pem, true],
    ["/header.txt", "-----BEGIN PRIVATE KEY-----", false],
  ];
  const isCredential = (path: string, content: string | Buffer | undefined): boolean =>
    isCredentialFile(path, () => (typeof content === "string" ? Buffer.from(content) : content));
  expect(cases.map(([path, content]) => [path, isCredential(path, content)])).toEqual(
    cases.map(([path, , expected]) => [path, expected]),
  );
});

test("only the files of published packages may have keys", () => {
  const paths = ["/a.key", "/node_modules/own/a.key", "/node_modules/a/node_modules/own/a.key"];
  const published = ["/node_modules/owner/a.key", "/node_modules/own/node_modules/a/a.key"];
  expect([...paths, ...published].filter((path) => isInDependency(path, ["lib", "own"]))).toEqual(
    published,
  );
});
