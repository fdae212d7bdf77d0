// The images in the user's own Docker and Podman.

import { struct } from "../../../api/codec/go-types.ts";
import { decodeReply } from "../../../api/codec/reply.ts";
import { invocationsOf, type Program } from "./program.ts";

interface ImageInspect {
  readonly Id?: string;
  readonly RepoTags?: string[];
  readonly Architecture?: string;
}

const imageInspect = struct("types.ImageInspect", {
  Id: "string",
  RepoTags: ["string"],
  Architecture: "string",
});

export const engines = ["docker", "podman"] as const;
export type Engine = (typeof engines)[number];

/**
 * The installed engines, in lookup order. The invoking user's Podman comes before root's Docker.
 */
export const enginePrograms = (wanted: readonly Engine[] = engines): Program[] =>
  wanted
    .flatMap((name) => invocationsOf(name))
    .sort((a, b) => Number(a.user === undefined) - Number(b.user === undefined));

export interface EngineImage {
  program: Program;
  /** "sha256:…" */
  id: string;
  /** The image's tags, as the engine reports them. */
  tags: string[];
  architecture: string;
}

/**
 * Finds an image by any name or ID that the engine accepts. Returns each engine's reason if none
 * has it.
 */
export async function inspectImage(
  name: string,
  programs: readonly Program[],
): Promise<EngineImage | { problems: string[] }> {
  const problems = new Set<string>();
  for (const program of programs) {
    const { code, stdout, stderr } = await program.probe("image", "inspect", name);
    if (code !== 0) {
      problems.add(`${program.name}: ${stderr.trim() || `exit code ${code}`}`);
      continue;
    }
    const [inspected] = decodeReply<ImageInspect[]>(stdout, [imageInspect]);
    const { Id, RepoTags, Architecture = "" } = inspected ?? {};
    if (Id === undefined) {
      problems.add(`${program.name}: 'image inspect' printed no ID`);
      continue;
    }
    return {
      program,
      id: Id.replace(/^(sha256:)?/, "sha256:"),
      tags: RepoTags ?? [],
      architecture: Architecture,
    };
  }
  return { problems: [...problems] };
}
