// Gives generated Dockerfiles, contexts and ignore files to `kubun image build` and to
// `docker build`, and compares the images.
//
// @needs time
// @slow-peers engines
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { type Difference, Findings } from "../findings.ts";
import { cases } from "../setup.ts";
import { contentsOf, differences } from "./contents.ts";
import { startDocker } from "./docker-daemon.ts";
import { generate, writeBase } from "./generate.ts";
import { needsEngines, Workspace } from "./workspace.ts";

/**
 * BuildKit 0.13 fails if a wildcard matches a directory that contains a link to nothing. kubun
 * copies the link, as for `COPY .`.
 */
const DANGLING_LINK =
  /failed to calculate checksum .* "\/(docs\/nowhere|docs|notes.md)": not found/;
/**
 * It also fails if a wildcard matches nothing in a subdirectory. kubun copies nothing, as both do
 * at the root of the context.
 */
const NO_MATCH = /lstat \S+\/buildkit-mount\d+\/src(\/util)?: no such file or directory/;

test.skipIf(lacks(...needsEngines("docker-26")))(
  "generated Dockerfiles give the image that Docker's BuildKit gives, or fail as they do there",
  async () => {
    using space = new Workspace();
    await using docker = await startDocker("docker-26", join(space.dir, "docker"));
    Object.assign(space.env, docker.env);
    writeBase(join(space.dir, "base"));
    await space.must("docker build --tag base:1 base; kubun image load base:1");
    const findings = new Findings();
    const counts = { builtIn: 0, passedOn: 0, invalid: 0 };
    for (let n = seed; n < seed + cases(300, 300); n++) {
      const context = join(space.dir, `case-${n}`);
      const input = generate(n, context);
      const args = [context, "--tag=case:1", ...input.buildArgs.map((arg) => `--build-arg=${arg}`)];
      const [ours, upstream] = await Promise.all([
        space.sh('kubun image build "$@" --output ours.tar', ...args),
        space.sh('"$@"', docker.buildx, "build", "--quiet", ...args),
      ]);
      const outcome = ({ code, stderr }: typeof ours) =>
        code === 0 ? "an image" : stderr.trim().split("\n").at(-1);
      let found: Difference[] = [];
      if (upstream.code === 0) await docker.save("case:1", join(space.dir, "upstream.tar"));
      if (ours.code === 0 && upstream.code === 0)
        found = differences(
          await contentsOf(join(space.dir, "ours.tar")),
          await contentsOf(join(space.dir, "upstream.tar")),
        );
      else if (
        upstream.code === 0 ||
        (ours.code === 0 && ![DANGLING_LINK, NO_MATCH].some((known) => known.test(upstream.stderr)))
      )
        found = [{ path: "outcome", ours: outcome(ours), upstream: outcome(upstream) }];
      findings.add(`Case ${n}`, input, found);
      // The built-in builder shows no steps, only warnings.
      const steps = ours.stderr.replace(/^Warning: .*\n/gm, "");
      counts[upstream.code !== 0 ? "invalid" : steps === "" ? "builtIn" : "passedOn"]++;
      rmSync(context, { recursive: true });
    }
    console.log(
      `Built in: ${counts.builtIn}; passed on to Docker: ${counts.passedOn}; refused by Docker: ${counts.invalid}`,
    );
    expect(findings.summary()).toEqual([]);
    expect(counts.builtIn).toBeGreaterThanOrEqual(counts.passedOn);
  },
  3_600_000,
);
