// Chooses between a release and the action's own sources.
import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fail, input, run } from "./runner.mjs";

const root = join(import.meta.dirname, "../..");

/**
 * The URL of the release that `uses:` names by its tag or its commit. Undefined for a branch, a
 * local path or a fork without releases.
 */
function ownRelease() {
  const {
    GITHUB_SERVER_URL: server,
    GITHUB_ACTION_REPOSITORY: repository,
    GITHUB_ACTION_REF: ref = "",
  } = process.env;
  const tag = `v${JSON.parse(readFileSync(join(root, "package.json"), "utf8")).version}`;
  if (!repository || !(ref === tag || /^[0-9a-f]{40}$/.test(ref))) return undefined;
  const url = `${server}/${repository}/releases/download/${tag}`;
  const { status, stdout } = spawnSync(
    "curl",
    ["--fail", "--silent", "--location", "--retry", "3", `${url}/COMMIT`],
    { encoding: "utf8" },
  );
  if (status === 0 && (ref === tag || ref === stdout.trim())) return url;
  console.log(`::notice::Found no release of ${repository}@${ref}, so this job compiles kubun`);
  return undefined;
}

/** Puts `kubun` into a directory. */
export function installKubun(bin) {
  const url = input("url") || ownRelease();
  if (!url) symlinkSync(join(root, "bin/kubun"), join(bin, "kubun"));
  const install = url
    ? [join(root, "release/install.sh"), `--url=${url}`, `--dir=${bin}`]
    : [join(root, "scripts/run"), "install"];
  if (!run(["sh", ...install])) fail("Failed to install kubun");
}
