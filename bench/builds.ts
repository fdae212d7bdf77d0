// kubun's two builds, for the benchmarks that measure both beside their peers.
import { bytecodeExecutable, preferredBuild } from "../scripts/bundles/executable.ts";
import { executable, isOnDeno } from "../src/testing/executable.ts";
import { type Figure, rowsBesidePeers } from "./lines.ts";
import type { Row } from "./report.ts";

export interface OwnBuild {
  name: string;
  path: string;
}

/** The program that the runner has built. */
export const mainBuild: OwnBuild = { name: isOnDeno ? "Deno" : preferredBuild, path: executable };

const isBuild = (name: string): boolean => name === mainBuild.name || name === "bytecode";

/** Has only the main build, unless that is the native one that the runner has built. */
export async function bothBuilds(): Promise<OwnBuild[]> {
  if (mainBuild.name !== "native" || process.env.KUBUN_PROGRAM) return [mainBuild];
  return [mainBuild, { name: "bytecode", path: await bytecodeExecutable() }];
}

/** The metrics of one comparison, with rows for each build. */
export class BuildLines {
  readonly #name: string;
  readonly #builds = new Map<string, Figure[]>();
  readonly #peers = new Map<string, Figure[]>();

  constructor(name: string) {
    this.#name = name;
  }

  /** @param side the name of a build, or the title of a peer */
  add(side: string, ...figure: Figure): void {
    (isBuild(side) ? this.#builds : this.#peers).getOrInsert(side, []).push(figure);
  }

  rows(): Row[] {
    const peers = [...this.#peers].map(([title, figures]) => ({ title, figures }));
    return [...this.#builds].flatMap(([title, figures]) =>
      rowsBesidePeers(`${this.#name}, ${title}`, { title, figures }, peers),
    );
  }
}
