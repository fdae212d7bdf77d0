import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import { readArchive } from "./archive.ts";
import { digestHex } from "./oci.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-archive-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const blobs = join(dir, "blobs/sha256");
mkdirSync(blobs, { recursive: true });

type Json = Record<string, unknown>;

function blob(content: string): { digest: string; size: number } {
  const bytes = Buffer.from(content);
  const digest = digestOf(bytes);
  writeFileSync(join(blobs, digestHex(digest)), bytes);
  return { digest, size: bytes.length };
}

const config: Json = {
  architecture: process.arch === "x64" ? "amd64" : "arm64",
  os: "linux",
  config: { Cmd: ["sh"], Env: ["A=b"] },
  rootfs: { type: "layers", diff_ids: [digestOf(Buffer.from("layer"))] },
};
const manifest: Json = { schemaVersion: 2, config: blob("{}"), layers: [blob("layer")] };
const index: Json = {
  schemaVersion: 2,
  manifests: [{ ...blob("{}"), annotations: { "org.opencontainers.image.ref.name": "a:b" } }],
};
const docker = [{ Config: "config.json", RepoTags: ["a:b"], Layers: ["layer.tar"] }];

/** Lists every nested value as its parent and key. */
function places(value: unknown): [within: Json, name: string][] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, below]) => [
    [value as Json, name],
    ...places(below),
  ]);
}

const odd = [null, "", "x", "../../x", "sha256:x", 0, -1, true, {}, [], [null], [{}]];

test("a corrupt archive is either read or rejected with a reason", async () => {
  const random = seeded();
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  let refused = 0;
  const names = ["a:b"];
  for (let round = rounds(600); round > 0; round--) {
    const all = structuredClone({ config, manifest, index, docker });
    const ofDocker = random() < 0.3;
    const harm = pick(ofDocker ? [all.config, all.docker] : [all.config, all.manifest, all.index]);
    const [within, name] = pick(places(harm));
    const wrong = pick(odd);
    within[name] = wrong;
    // Keep the unmodified parts consistent.
    const write = (file: string, value: unknown) =>
      writeFileSync(join(dir, file), JSON.stringify(value));
    const refer = (to: unknown, value: unknown) => {
      if (typeof to === "object" && to !== null && "digest" in to && to !== harm)
        Object.assign(to, blob(JSON.stringify(value)));
    };
    rmSync(join(dir, "index.json"), { force: true });
    rmSync(join(dir, "manifest.json"), { force: true });
    if (ofDocker) {
      write("config.json", all.config);
      writeFileSync(join(dir, "layer.tar"), "layer");
      write("manifest.json", all.docker);
    } else {
      if (harm !== all.manifest || name !== "config") refer(all.manifest.config, all.config);
      if (harm !== all.index) refer((all.index.manifests as unknown[])[0], all.manifest);
      write("index.json", all.index);
    }
    try {
      await readArchive(dir, dir, random() < 0.5 ? names : []);
    } catch (error) {
      refused++;
      if (!(error instanceof TypeError) && (error as Error).message !== "") continue;
      throw new Error(
        `KUBUN_SEED=${seed}: ${name} = ${JSON.stringify(wrong)} in ${JSON.stringify(harm)}`,
        { cause: error },
      );
    }
  }
  expect([refused > rounds(600) / 10, refused < rounds(600)]).toEqual([true, true]);
});

test.each<[string, Json, Json, string]>([
  ["a large config", { padding: " ".repeat(16 << 20) }, {}, "is larger than 16 MiB"],
  ["a large manifest", {}, { padding: " ".repeat(5 << 20) }, "is larger than 4 MiB"],
  [
    "too many layers",
    { rootfs: { diff_ids: Array.from({ length: 501 }, (_, i) => digestOf(String(i))) } },
    {},
    "at most 500",
  ],
])(
  "an archive with %s is refused, as a pull of it is",
  async (_, inConfig, inManifest, message) => {
    const described = blob(
      JSON.stringify({
        ...manifest,
        ...inManifest,
        config: blob(JSON.stringify({ ...config, ...inConfig })),
      }),
    );
    writeFileSync(join(dir, "index.json"), JSON.stringify({ manifests: [described] }));
    await expect(readArchive(dir, dir, ["a:b"])).rejects.toThrow(message);
  },
);
