// Runs one case in one way: the previews fail exactly where the start does, and the remedy works.
import { expect } from "bun:test";
import { program } from "../cluster.ts";
import type { TestNetwork } from "../hosts.ts";
import type { Case, Caution, Remedy } from "./cases.ts";
import { Site, type WayName } from "./ways.ts";

/** A case may leave changes of the user's environment in this file. */
const inEnvironment = (script: string): string =>
  `[ ! -e environment ] || . ./environment\n${script}`;

function groupsOf(pattern: RegExp | undefined, output: string): string[] {
  if (!pattern) return [];
  const found = Array.from(output.matchAll(pattern), (match) => match[1]!);
  expect(found, `${pattern} in:\n${output}`).not.toEqual([]);
  return found;
}

/** Returns the flags for the next start. */
async function follow(site: Site, remedy: Remedy, output: string): Promise<string> {
  if (remedy.words) {
    expect(output).toMatch(remedy.words[0]);
    await site.asRoot(remedy.words[1]);
  }
  for (const command of groupsOf(remedy.commands, output))
    if (command.startsWith("sudo ")) await site.asRoot(command.slice("sudo ".length));
    else await site.ok(`export KUBE_EDITOR='sed -i s/cache.-1/cache/'\n${command}`);
  return [...new Set(groupsOf(remedy.flags, output))].join(" ");
}

export async function expectStart(site: Site, flags = ""): Promise<void> {
  const { dryRun, start } = site.way;
  if (dryRun) await site.ok(inEnvironment(dryRun), flags);
  await site.ok(inEnvironment(start), flags);
  await site.ok(inEnvironment("kubun doctor"));
}

/** Returns what the last of them has printed. */
async function expectPreviewsFail(site: Site, { flags, refusal }: Case): Promise<string> {
  const { dryRun } = site.way;
  const previews = [...(flags ? [] : ["kubun doctor"]), ...(dryRun ? [dryRun] : [])];
  let output = "";
  for (const preview of previews) {
    const { code, stdout } = await site.run(inEnvironment(preview), flags);
    expect(stdout).toMatch(refusal);
    expect(code, stdout).toBe(preview === dryRun ? 2 : 1);
    output = stdout;
  }
  return output;
}

/** Returns the output that has the remedy. */
async function expectRefusal(site: Site, each: Case): Promise<string> {
  const readRecord = async () =>
    JSON.parse(await site.asRoot("cat $DIR/cluster.json 2>/dev/null || echo null"));
  const record = await readRecord();
  const preview = await expectPreviewsFail(site, each);
  const { code, stdout } = await site.run(inEnvironment(site.way.start), each.flags);
  expect(stdout).toMatch(each.refusal);
  if (each.startsAnyway) {
    expect(code, stdout).not.toBe(0);
    return preview;
  }
  expect(code, stdout).toBe(2);
  expect(await readRecord()).toEqual(record);
  return stdout;
}

/** @param creator the release that creates and uses the cluster */
export async function runCase(
  network: TestNetwork,
  each: Case,
  way: WayName,
  creator = program,
): Promise<void> {
  await using site = await Site.boot(network, way, creator);
  if (each.prepared) await site.ok(each.prepared);
  await site.create(each.created);
  if (each.objects) await site.withKubectl(each.objects);
  if (each.running) await site.ok(each.running);
  site.host.install(program);
  const isRefused = each.refuses.includes(way);
  // An upgrade's previews come before anything stops.
  if (each.isEarly) await site.asRoot(each.fault!);
  if (each.isEarly || (each.release && !each.fault)) await expectPreviewsFail(site, each);
  if (!each.staysUp) await site.ok(site.way.stop);
  if (each.fault && !each.isEarly) await site.asRoot(each.fault);
  if (!isRefused) return await expectStart(site);
  await expectStart(site, await follow(site, each.remedy, await expectRefusal(site, each)));
}

/** Whether only its flags are refused, and the remedy is to start without them. */
export const isOnlyFlags = ({ flags, remedy, created, running, objects }: Case): boolean =>
  Boolean(flags) && remedy.words?.[1] === "" && !remedy.flags && !(created || running || objects);

/** For cases that are `isOnlyFlags`. They share a cluster, because a refusal changes nothing. */
export async function runFlagCases(
  network: TestNetwork,
  all: readonly Case[],
  way: WayName,
  creator = program,
): Promise<void> {
  await using site = await Site.boot(network, way, creator);
  await site.create();
  site.host.install(program);
  await site.ok(site.way.stop);
  for (const each of all) {
    if (each.prepared) await site.ok(each.prepared);
    if (each.fault) await site.asRoot(each.fault);
    await follow(site, each.remedy, await expectRefusal(site, each));
  }
  await expectStart(site);
}

/** `doctor`, the dry run and the start all succeed, and each says it once. */
export async function runCaution(network: TestNetwork, each: Caution, way: WayName): Promise<void> {
  await using site = await Site.boot(network, way);
  await site.create();
  await site.ok(site.way.stop);
  await site.asRoot(each.fault);
  const linesOf = async (command: string): Promise<string[]> =>
    (await site.ok(command)).split("\n").filter((line) => each.warning.test(line));
  expect(await linesOf("kubun doctor --data-dir $DIR")).toEqual([expect.stringMatching(/^! /)]);
  expect(await linesOf(site.way.dryRun!)).toHaveLength(1);
  expect(await linesOf(site.way.start)).toHaveLength(1);
}
