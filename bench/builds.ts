// kubun's two builds, for the benchmarks that measure both beside one peer.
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

export const isBuild = (name: string): boolean => name === mainBuild.name || name === "bytecode";

/** Has only the main build, unless that is the native one that the runner has built. */
export async function bothBuilds(): Promise<OwnBuild[]> {
  if (mainBuild.name !== "native" || process.env.KUBUN_PROGRAM) return [mainBuild];
  return [mainBuild, { name: "bytecode", path: await bytecodeExecutable() }];
}

/** The metrics of one comparison, with rows for each build. */
export class BuildLines {
  readonly #name: string;
  readonly #builds = new Map<string, Figure[]>();
  readonly #peer: Figure[] = [];

  constructor(name: string) {
    this.#name = name;
  }

  /** @param side the name of a build, or any other for the peer */
  add(side: string, ...figure: Figure): void {
    if (isBuild(side)) this.#builds.getOrInsert(side, []).push(figure);
    else this.#peer.push(figure);
  }

  rows(peer: string | null): Row[] {
    const peers = peer === null ? [] : [{ title: peer, figures: this.#peer }];
    return [...this.#builds].flatMap(([title, figures]) =>
      rowsBesidePeers(`${this.#name}, ${title}`, { title, figures }, peers),
    );
  }
}
