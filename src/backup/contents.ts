// What a backup holds, from its header and its index.
import type { Outline } from "./archive.ts";
import type { BackupHeader } from "./state.ts";

export interface Contents {
  header: BackupHeader;
  /** The names of the volumes that it has. The first formats do not list them. */
  volumes: Set<string>;
  /** The volumes that belong in it and are not, each with the reason. */
  missing: Map<string, string>;
  /** The IDs and names of its images. */
  images: string[];
  /** The images that belong in it and are not, each with the reason. */
  missingImages: Map<string, string>;
}

export function contentsOf({ header, index }: Outline): Contents {
  const { held, lost = [] } = header.volumes ?? {};
  const parts = index ?? [];
  const saved = parts.flatMap((part) => (part.type === "volume" ? part.name : []));
  return {
    header,
    volumes: new Set(index ? saved : held),
    missing: new Map([
      ...lost.map((name) => [name, "its directory is missing from this machine"] as const),
      ...parts
        .filter((part) => part.type === "missing")
        .map(({ name, why }) => [name, why] as const),
    ]),
    images: [
      ...(header.images?.held ?? []),
      ...parts.flatMap((part) => (part.type === "images" ? part.references : [])),
    ],
    missingImages: new Map(
      parts
        .filter((part) => part.type === "missing images")
        .flatMap(({ names, why }) => names.map((name) => [name, why] as const)),
    ),
  };
}
