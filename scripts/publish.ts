// Publishes what scripts/release has built. .github/workflows/release.yml calls each step, and has
// logged in before.
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import {
  type KubernetesVersion,
  kubernetesVersions,
  parseKubernetesVersion,
  releaseOf,
} from "../src/api/version.ts";
import { VERSION } from "../src/platform/version.ts";
import { notesOf } from "./changelog.ts";

const root = join(import.meta.dirname, "..");

const USAGE = `Usage: bin/bun scripts/publish.ts STEP [flags]

  check TAG         fails unless TAG is this version's, and CHANGELOG.md describes it
  images NAME       builds NAME and NAME-node for this machine's architecture, and pushes them with that as a suffix
  manifests NAME    combines the architectures' images under the tags that users pull
  package           publishes the npm package to npm's configured registry
  files             creates the GitHub release, in the repository that gh chooses

  --from DIR             the release (default: dist/release)
  --kubernetes VERSION   only this version's node image; may be repeated
  --arch NAME            for manifests; may be repeated (default: amd64 and arm64)
  --docker-flag=FLAG     a further flag of docker build; may be repeated`;

function fail(message: string): never {
  console.error(`publish: ${message}`);
  process.exit(2);
}

/** Its output goes to the job's log. */
function run(...command: string[]): void {
  const { exitCode } = Bun.spawnSync(command, { cwd: root, stdout: "inherit", stderr: "inherit" });
  if (exitCode !== 0) throw new Error(`${command.slice(0, 3).join(" ")}: exit code ${exitCode}`);
}

const repeated = { type: "string", multiple: true } as const;
const { values: flags, positionals } = parseArgs({
  options: {
    from: { type: "string" },
    kubernetes: repeated,
    arch: repeated,
    "docker-flag": repeated,
  },
  allowPositionals: true,
});
const [step = "", argument] = positionals;
const release = resolve(flags.from ?? join(root, "dist/release"));
const isPrerelease = VERSION.includes("-");

const notes = (): string =>
  notesOf(readFileSync(join(root, "CHANGELOG.md"), "utf8"), VERSION) ??
  fail(`CHANGELOG.md has no section "## ${VERSION}"`);

interface Image {
  /** The name with a tag that never moves. */
  pinned: string;
  /** The name with a tag that follows the releases. */
  moving: string;
  buildFlags: string[];
}

function imagesOf(name: string = fail("the name of the image is missing")): Image[] {
  // GitHub's names may have capitals, which those of images may not.
  const repository = name.toLowerCase();
  const nodeImage = (version: KubernetesVersion): Image => ({
    pinned: `${repository}-node:${releaseOf(version)}-${VERSION}`,
    moving: `${repository}-node:v${version}`,
    buildFlags: ["--target=node", `--build-arg=KUBERNETES_VERSION=${version}`],
  });
  return [
    {
      pinned: `${repository}:${VERSION}`,
      moving: `${repository}:latest`,
      buildFlags: ["--target=standalone"],
    },
    ...(flags.kubernetes?.map(parseKubernetesVersion) ?? kubernetesVersions).map(nodeImage),
  ];
}

/**
 * The images get the release's own executable, in place of the Dockerfile's stage that compiles
 * one.
 */
function pushImages(images: readonly Image[]): void {
  using undo = new DisposableStack();
  const context = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-images-")), (dir) =>
    rmSync(dir, { recursive: true }),
  );
  mkdirSync(join(context, "release"));
  for (const file of ["entrypoint", `kubun-linux-${process.arch}`])
    copyFileSync(join(release, file), join(context, "release", file));
  const labels = {
    version: VERSION,
    revision: readFileSync(join(release, "COMMIT"), "utf8").trim(),
  };
  const common = [
    `--build-context=executable=${context}`,
    ...Object.entries(labels).map(
      ([name, value]) => `--label=org.opencontainers.image.${name}=${value}`,
    ),
    ...(flags["docker-flag"] ?? []),
  ];
  for (const { pinned, buildFlags } of images) {
    const tag = `${pinned}-${process.arch.replace("x64", "amd64")}`;
    run("docker", "build", `--tag=${tag}`, ...buildFlags, ...common, ".");
    run("docker", "push", tag);
  }
}

function pushManifests(images: readonly Image[]): void {
  for (const { pinned, moving } of images) {
    const tags = [pinned, ...(isPrerelease ? [] : [moving])].map((tag) => `--tag=${tag}`);
    const sources = (flags.arch ?? ["amd64", "arm64"]).map((arch) => `${pinned}-${arch}`);
    run("docker", "buildx", "imagetools", "create", ...tags, ...sources);
  }
}

const steps: Readonly<Record<string, () => void>> = {
  check() {
    if (argument !== `v${VERSION}`)
      fail(`the tag is ${argument}, but this is version ${VERSION}: its tag is v${VERSION}`);
    console.log(notes());
  },
  images: () => pushImages(imagesOf(argument)),
  manifests: () => pushManifests(imagesOf(argument)),
  package: () =>
    run(
      "npm",
      "publish",
      join(release, `kubun-${VERSION}.tgz`),
      "--access=public",
      `--tag=${isPrerelease ? "next" : "latest"}`,
    ),
  files() {
    const files = readdirSync(release).map((name) => join(release, name));
    run(
      "gh",
      "release",
      "create",
      `v${VERSION}`,
      "--verify-tag",
      `--prerelease=${isPrerelease}`,
      `--notes=${notes()}`,
      ...files,
    );
  },
};

if (!Object.hasOwn(steps, step)) fail(`unknown step '${step}'\n\n${USAGE}`);
steps[step]!();
