// Builds the files of a release into a directory, which scripts/publishing/publish.ts publishes. The same
// commit gives the same executables.
import { createHash } from "node:crypto";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import manifest from "../package.json" with { type: "json" };
import lock from "../package-lock.json" with { type: "json" };
import { commitOf } from "../src/cmd/executable/commit.ts";
import { compile } from "../src/cmd/executable/compile.ts";
import { NOTICES_FILE, noticesOf } from "../src/cmd/executable/notices.ts";
import { mustRun } from "../src/platform/process.ts";
import { VERSION } from "../src/platform/version.ts";
import { elfDependencies } from "../src/runtime/images/elf.ts";
import { CLIENT_PACKAGE, writeClientPackage } from "./bundles/client-package.ts";
import { withFallback } from "./bundles/executable.ts";

const root = join(import.meta.dirname, "..");
const platforms = [
  "linux-x64",
  "linux-arm64",
  "linux-x64-musl",
  "linux-arm64-musl",
  "darwin-x64",
  "darwin-arm64",
];

const usage = `Usage: scripts/release [flags]

  --out DIR        where the files go (default: dist/release)
  --platform NAME  build only this executable; may be repeated
                   (${platforms.join(", ")})
  --bytecode       compile this machine's executable to bytecode too, like the others
  --prebuilt FILE  take this kubun-PLATFORM, a native build of another machine; may be repeated
  --url URL        where you will publish the files; becomes the default of install.sh
  --package        also build the npm packages kubun and kubun-client, ready to be published
  --repository URL the repository that the package names as its source
  --image          also build an OCI archive for this machine's architecture, with buildah
  --base IMAGE     the Debian image that it is built on (default: that of the Dockerfile)
`;

function fail(message: string): never {
  console.error(`release: ${message}`);
  process.exit(2);
}

function parseFlags() {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  try {
    return parseArgs({
      options: {
        out: text,
        platform: { ...text, multiple: true },
        bytecode: flag,
        prebuilt: { ...text, multiple: true },
        url: text,
        package: flag,
        repository: text,
        image: flag,
        base: text,
        help: flag,
      },
    }).values;
  } catch (error) {
    fail(`${(error as Error).message}\n\n${usage}`);
  }
}

const digest = (algorithm: string, file: string, encoding: "hex" | "base64"): string =>
  createHash(algorithm).update(readFileSync(file)).digest(encoding);

/**
 * Downloads Bun's executable for a platform from the npm registry, once, and checks it against
 * package-lock.json.
 */
async function bunFor(platform: string): Promise<string> {
  const name = `@oven/bun-${platform.replace("arm64", "aarch64")}`;
  const { version, integrity } = (
    lock.packages as Record<string, { version: string; integrity?: string }>
  )[`node_modules/${name}`]!;
  // Bytecode is specific to the version that wrote it.
  if (version !== Bun.version)
    fail(`package-lock.json has Bun ${version}, and this is Bun ${Bun.version}: run 'npm ci'`);
  const cache = join(root, ".cache/release");
  const file = join(cache, `bun-${platform}-${version}`);
  if (existsSync(file)) return file;
  mkdirSync(cache, { recursive: true });
  const scratch = mkdtempSync(`${file}-`);
  try {
    await mustRun(["npm", "pack", "--silent", `${name}@${version}`], { cwd: scratch });
    const archive = join(scratch, readdirSync(scratch)[0]!);
    if (`sha512-${digest("sha512", archive, "base64")}` !== integrity)
      throw new Error(`${name}@${version} does not match package-lock.json`);
    await mustRun(["tar", "-xzf", archive, "package/bin/bun"], { cwd: scratch });
    renameSync(join(scratch, "package/bin/bun"), file);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return file;
}

/** Bun compiles to machine code only for the platform that it runs on. */
function isOwnPlatform(platform: string): boolean {
  if (process.platform !== "linux") return false;
  const isMusl = elfDependencies(process.execPath).interpreter?.includes("musl");
  return platform === `linux-${process.arch}${isMusl ? "-musl" : ""}`;
}

async function buildExecutable(file: string, platform: string): Promise<void> {
  const prebuilt = flags.prebuilt?.find((path) => basename(path) === basename(file));
  if (prebuilt) {
    copyFileSync(prebuilt, file);
    chmodSync(file, 0o755);
    return;
  }
  const target = { platform, bun: await bunFor(platform) };
  await withFallback(isOwnPlatform(platform) && !flags.bytecode ? "native" : "bytecode", (build) =>
    compile(file, build === "native" ? { build } : { target }),
  );
}

/** package.json is `private`, so that only a release's package can be published. */
async function buildPackages(
  file: string,
  clientFile: string,
  repository: string | undefined,
): Promise<void> {
  using undo = new DisposableStack();
  const scratch = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-package-")), (dir) =>
    rmSync(dir, { recursive: true }),
  );
  await mustRun(["npm", "pack", "--pack-destination", scratch], { cwd: root });
  await mustRun(["tar", "-xzf", readdirSync(scratch)[0]!], { cwd: scratch });
  // KUBUN_SKIP_BUNDLES and npm's ignore-scripts both turn `prepare` off.
  for (const built of [
    "dist/lib/library/mod.js",
    "dist/types/library/mod.d.ts",
    "dist/web/web.js",
    "dist/deno/main.js",
  ])
    if (!existsSync(join(scratch, "package", built)))
      throw new Error(`the package lacks ${built}: run 'bin/bun scripts/library.ts'`);
  const source = repository && { type: "git", url: `git+${repository}.git` };
  // The package has no scripts/, which its npm scripts would need.
  const published = {
    ...manifest,
    private: undefined,
    scripts: undefined,
    devDependencies: undefined,
    repository: source,
  };
  writeFileSync(join(scratch, "package/package.json"), `${JSON.stringify(published, null, 2)}\n`);
  await mustRun(["tar", "-czf", file, "package"], { cwd: scratch });
  await writeClientPackage(root, join(scratch, "client/package"), source || undefined);
  await mustRun(["tar", "-czf", clientFile, "package"], { cwd: join(scratch, "client") });
}

async function buildImage(out: string, name: string, base: string | undefined): Promise<void> {
  const flags = [
    "--timestamp=0",
    "--disable-compression=false",
    `--label=org.opencontainers.image.version=${VERSION}`,
    ...(base ? [`--build-arg=BASE=${base}`] : []),
  ];
  await mustRun(
    ["buildah", "build", ...flags, `--tag=oci-archive:${name}:localhost/kubun:${VERSION}`, "."],
    { cwd: out },
  );
}

const flags = parseFlags();
if (flags.help) {
  process.stdout.write(usage);
  process.exit(0);
}
const wanted = flags.platform ?? platforms;
for (const platform of wanted)
  if (!platforms.includes(platform))
    fail(`--platform ${platform}: must be one of ${platforms.join(", ")}`);
for (const path of flags.prebuilt ?? [])
  if (!existsSync(path) || !wanted.some((platform) => basename(path) === `kubun-${platform}`))
    fail(
      `--prebuilt ${path}: must be a file named kubun-PLATFORM, for one of ${wanted.join(", ")}`,
    );
if (flags.url !== undefined && !/^https?:\/\/[\w.:@%/+~-]+$/.test(flags.url))
  fail(`--url ${flags.url}: must be the HTTP or HTTPS URL of a directory`);
if (flags.image && !wanted.includes(`linux-${process.arch}`))
  fail(`--image needs --platform linux-${process.arch}`);
if (flags.image && !Bun.which("buildah"))
  fail("--image needs buildah; without it, run 'docker build' on the directory of the release");

const out = resolve(flags.out ?? join(root, "dist/release"));
mkdirSync(out, { recursive: true });
const files: string[] = [];

function add(name: string): string {
  console.log(join(out, name));
  files.push(name);
  return join(out, name);
}

for (const platform of wanted) {
  const executable = add(`kubun-${platform}`);
  await buildExecutable(executable, platform);
  // Every system that the install script runs on has gzip.
  writeFileSync(add(`kubun-${platform}.gz`), gzipSync(readFileSync(executable)));
}
for (const source of ["LICENSE", "release/entrypoint"])
  copyFileSync(join(root, source), add(source.split("/").at(-1)!));
writeFileSync(add(NOTICES_FILE), noticesOf(root));
// The action finds the release of a pinned commit by it.
writeFileSync(add("COMMIT"), `${commitOf(root)}\n`);
if (flags.package)
  await buildPackages(
    add(`kubun-${VERSION}.tgz`),
    add(`${CLIENT_PACKAGE}-${VERSION}.tgz`),
    flags.repository,
  );
const dockerfile = readFileSync(join(root, "Dockerfile"), "utf8").replace(
  "FROM compiled AS executable",
  "FROM released AS executable",
);
// The last stage is the default target.
writeFileSync(add("Dockerfile"), `${dockerfile}\nFROM standalone\n`);
const installer = readFileSync(join(root, "release/install.sh"), "utf8");
writeFileSync(add("install.sh"), installer.replace(/^url=$/m, `url=${flags.url ?? ""}`), {
  mode: 0o755,
});
if (flags.image) {
  const name = `kubun-image-${process.arch}.tar`;
  add(name);
  await buildImage(out, name, flags.base);
}
const sums = files
  .toSorted()
  .map((name) => `${digest("sha256", join(out, name), "hex")}  ${name}\n`);
writeFileSync(add("SHA256SUMS"), sums.join(""));
