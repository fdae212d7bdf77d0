// Gives both API servers valid and invalid configuration files, and compares whether each is
// accepted, and which fields the error names.
//
// @peers upstream
import { expect, test } from "bun:test";
import { UsageError } from "../../../src/api/options/usage-error.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { configureApiServer } from "../../../src/components/apiserver/configure.ts";
import { type RealEtcd, startEtcd } from "../../../src/testing/etcd.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { seeded } from "../../../src/testing/seed.ts";
import { cases, upstream, upstreamProgram, upstreamSince, versionsOf } from "../setup.ts";
import { differencesBetween } from "./compare.ts";
import { fileCases } from "./files.ts";
import { ISSUER, Site } from "./site.ts";

const FIELD_ERROR =
  /\b((?:jwt|anonymous|authorizers|rules|omitStages|resources)[\w.[\]]*): (Required|Invalid|Duplicate|Unsupported|Too many|Forbidden)/g;

/** @param error undefined if the file is accepted */
function verdictOf(error: string | undefined): object {
  if (error === undefined) return { verdict: "accepted" };
  const fields = error.matchAll(FIELD_ERROR).map(([, field, type]) => `${field}: ${type}`);
  return { verdict: ["refused", ...[...new Set(fields)].sort()].join(", ") };
}

async function ourError(flag: string, version: string): Promise<string | undefined> {
  const base = {
    kubernetesVersion: parseKubernetesVersion(version),
    serviceAccount: { issuer: ISSUER, publicKeysPem: [] },
  };
  try {
    const options = await configureApiServer(base, [flag], () => {});
    for (const part of [options.authentication, options.authorization, options.encryption])
      part?.close();
    return undefined;
  } catch (error) {
    // A programming error must not pass for a refusal.
    if (!(error instanceof UsageError) || /is not an object|is not a function/.test(error.message))
      return `rules.crash: Invalid: ${error}`;
    return error.message;
  }
}

/**
 * Upstream reads the admission configuration after all the other files. If it misses that one, it
 * has accepted the others.
 */
async function upstreamError(
  site: Site,
  etcd: RealEtcd,
  flags: readonly string[],
): Promise<string | undefined> {
  const last = `${site.dir}/no-admission-configuration`;
  const args = [
    ...site.argumentsOf(site.baseFlags(etcd.endpoint, freePort())),
    `admission-control-config-file=${last}`,
    `audit-log-path=${site.dir}/audit.log`,
  ];
  const command = [upstream("kube-apiserver"), ...args.map((one) => `--${one}`), ...flags];
  const child = Bun.spawn(command, { stdout: "ignore", stderr: "pipe", env: { GOGC: "400" } });
  const output = await new Response(child.stderr).text();
  await child.exited;
  return output.includes(last) ? undefined : output.slice(output.indexOf("command failed"));
}

test.skipIf(lacks("etcd", upstreamProgram("kube-apiserver"), upstreamSince("1.34")))(
  "configuration files are accepted and refused as upstream",
  async () => {
    await using site = new Site();
    await using etcd = await startEtcd();
    const versions = versionsOf("kube-apiserver");
    const random = seeded();
    const shuffled = fileCases(site)
      .map((file) => ({ ...file, rank: random() }))
      .sort((a, b) => a.rank - b.rank);
    const ours = new Map<string, object>();
    const theirs = new Map<string, object>();
    for (const { name, flag, content } of shuffled.slice(0, cases(12, shuffled.length))) {
      const argument = `${flag}=${site.newFile(content)}`;
      ours.set(name, verdictOf(await ourError(argument, versions.kubun)));
      theirs.set(
        name,
        verdictOf(await upstreamError(site, etcd, [...versions.flags, `--${argument}`])),
      );
    }
    expect(differencesBetween(ours, theirs)).toEqual([]);
  },
);
