// What a backup holds, from its header and its index.
import { refersTo } from "../cluster/images/needed.ts";
import type { Outline } from "./archive.ts";
import type { BackupHeader, SavedVolume } from "./state.ts";

export interface Contents {
  header: BackupHeader;
  /** Whether a release before the index could read it. */
  isEarlierFormat: boolean;
  /** By name. Earlier formats do not say more about each, and the first have no list at all. */
  volumes: Map<string, Partial<SavedVolume>> | undefined;
  /** The volumes that its objects name, whether or not it has them. */
  named: Set<string>;
  /** The volumes that belong in it and are not, each with the reason. */
  missing: Map<string, string>;
  /** The IDs and names of its images. */
  images: string[];
  /** The images that belong in it and are not, each with the reason. */
  missingImages: Map<string, string>;
  /** The images that its workloads name and that it lacks. */
  absentImages: string[];
}

export function contentsOf({ header, index }: Outline): Contents {
  const { held, absent = [], lost = [] } = header.volumes ?? {};
  const parts = index ?? [];
  const saved = parts.filter((part) => part.type === "volume");
  const images = [
    ...(header.images?.held ?? []),
    ...parts.flatMap((part) => (part.type === "images" ? part.references : [])),
  ];
  return {
    header,
    isEarlierFormat: !index,
    volumes: index
      ? new Map(saved.map((volume) => [volume.name, volume]))
      : held && new Map(held.map((name) => [name, {}])),
    named: new Set([...(held ?? []), ...absent]),
    missing: new Map([
      ...lost.map((name) => [name, "its directory is missing from this machine"] as const),
      ...parts
        .filter((part) => part.type === "missing")
        .map(({ name, why }) => [name, why] as const),
    ]),
    images,
    missingImages: new Map(
      parts
        .filter((part) => part.type === "missing images")
        .flatMap(({ names, why }) => names.map((name) => [name, why] as const)),
    ),
    absentImages: (header.images?.absent ?? []).filter(
      (name) => !images.some((each) => refersTo(name, each)),
    ),
  };
}
