// A suite runs kubun's controller manager and upstream's with the same flags, and plays its scripts
// against both.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newPki } from "../../../../src/library/control-plane.ts";
import { Findings } from "../../findings.ts";
import { upstream, type Versions } from "../../setup.ts";
import { isAcceptedInScript } from "../accepted.ts";
import { type Kind, SCOPE } from "../scenario.ts";
import { Script } from "./script.ts";
import { Side } from "./side.ts";

export interface Suite {
  readonly name: string;
  /** The scripts must make a request of each fail. */
  readonly controllers: readonly string[];
  /** The kinds that are compared, besides Events. */
  readonly kinds: readonly Kind[];
  readonly flags?: readonly string[];
  /** For scripts that depend on all objects of the cluster, or restart the controllers. */
  readonly isSequential?: true;
  /** Runs before the controllers start. */
  prepare?(side: Side, resources: AsyncDisposableStack): Promise<void>;
  readonly scripts: Readonly<Record<string, (script: Script) => Promise<void>>>;
}

const MAIN = join(import.meta.dir, "../../../../src/main.ts");

/** Writes the keys that both controller managers sign with, and returns their flags. */
function keyFlags(resources: AsyncDisposableStack): string[] {
  const directory = mkdtempSync(join(tmpdir(), "kubun-scripts-"));
  resources.defer(() => rmSync(directory, { recursive: true }));
  const { ca, serviceAccountKeys } = newPki();
  const files = {
    "root-ca-file": ca.cert,
    "cluster-signing-cert-file": ca.cert,
    "cluster-signing-key-file": ca.key,
    "service-account-private-key-file": serviceAccountKeys.privateKey,
  };
  return Object.entries(files).map(([flag, pem]) => {
    writeFileSync(join(directory, flag), pem);
    return `--${flag}=${join(directory, flag)}`;
  });
}

export interface SuiteResult {
  findings: Findings;
  /** The controllers of which a request has failed in both clusters. */
  failed: string[];
}

export async function playSuite(suite: Suite, versions: Versions): Promise<SuiteResult> {
  await using resources = new AsyncDisposableStack();
  const flags = [
    `--controllers=${suite.controllers.join()}`,
    "--leader-elect=false",
    "--use-service-account-credentials",
    "--kube-api-qps=1000",
    "--kube-api-burst=1000",
    ...keyFlags(resources),
    ...(suite.flags ?? []),
  ];
  const commands = [
    [process.execPath, MAIN, "kube-controller-manager", `--kubernetes-version=${versions.kubun}`],
    [upstream("kube-controller-manager"), ...versions.flags],
  ];
  const sides = commands.map((command) => resources.use(new Side([...command, ...flags])));
  for (const side of sides) {
    await side.start(versions.kubun, suite.kinds);
    await suite.prepare?.(side, resources);
  }
  await Promise.all(sides.map((side) => side.startManager()));

  const findings = new Findings();
  const failed = new Set<string>();
  const plays = Object.entries(suite.scripts).map(([name, steps], i) => async () => {
    const script = new Script(`script${String(i).padStart(2, "0")}`, sides, (difference) =>
      isAcceptedInScript(name, difference, versions.upstream),
    );
    await script.create("v1/Namespace", SCOPE, {});
    await steps(script).catch((error: unknown) => {
      script.differences.push({ path: "the script's own step", ours: `${error}`, upstream: "" });
    });
    const named = script.differences.map((each) => ({ ...each, path: `${name}: ${each.path}` }));
    findings.add(name, undefined, named);
    for (const controller of script.failed) failed.add(controller);
  });
  if (suite.isSequential) for (const play of plays) await play();
  else await Promise.all(plays.map((play) => play()));
  return { findings, failed: [...failed] };
}
